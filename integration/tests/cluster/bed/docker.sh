# shellcheck shell=bash
# Stands in for `docker build`, `docker push` and `kind load docker-image` on a machine without a container engine.
#
# buildah follows the Dockerfile. Its base image is made here under the usual name: Debian with a C compiler, plus mounts of the
# host's Rust toolchain and crates. A push or load writes $WORK/image.tar. Debian's files and the build's caches are kept in
# $CARGO_BUILD_BUILD_DIR, or else in $WORK. The build inherits all CARGO_BUILD_* and CARGO_PROFILE_* variables.
set -e

rust=$(rustc --print sysroot)
cargo_home=${CARGO_HOME:-$HOME/.cargo}
cache=${CARGO_BUILD_BUILD_DIR:-$WORK}

buildah() {
    # buildah keeps cache mounts in its temporary folder.
    TMPDIR=$cache command buildah --root "$WORK/storage" --runroot "$WORK/run" --storage-driver vfs "$@"
}

make_base() {
    local debian=$cache/bookworm.tar base name
    base=$(sed -n 's/^FROM \(.*\) AS build$/\1/p' Dockerfile)
    if buildah inspect --type image "$base" > /dev/null 2>&1; then
        return
    fi
    if [ ! -e "$debian" ]; then
        mmdebstrap --quiet --variant=essential --include=gcc,libc6-dev bookworm "$WORK/debian.tar" || return
        mv "$WORK/debian.tar" "$debian"
    fi
    local settings=(--env CARGO_NET_OFFLINE=true --env "CARGO_HOME=$cargo_home" --env "PATH=$rust/bin:/usr/bin:/bin")
    for name in "${!CARGO_BUILD_@}" "${!CARGO_PROFILE_@}"; do
        settings+=(--env "$name=${!name}")
    done
    buildah from --quiet --name base scratch &&
        buildah add --quiet base "$debian" / &&
        buildah config "${settings[@]}" base &&
        buildah commit --quiet --rm base "$base"
}

build() {
    cargo fetch --locked --quiet &&
        make_base &&
        buildah build --isolation chroot --pull-never \
            --volume "$rust:$rust:ro" \
            --volume "$cargo_home/registry:$cargo_home/registry" \
            --volume "$cache:$cache" "$@"
}

docker() {
    case $1 in
        build) build "${@:2}" ;;
        push) buildah push --quiet "$2" "docker-archive:$WORK/image.tar:$2" ;;
        *) echo "nothing stands in for docker $1" >&2 && return 2 ;;
    esac
}

kind() {
    case "$1 $2" in
        "load docker-image") docker push "$3" ;;
        *) echo "nothing stands in for kind $1" >&2 && return 2 ;;
    esac
}
