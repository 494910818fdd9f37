# One image with four static programs: the operator, Duke, the agent and the mover.
#
#   docker build --tag docker.io/pipelineoperator/pipelineoperator:0.1.0 .
FROM docker.io/library/rust:1.95-bookworm AS build
WORKDIR /build
COPY . .
# A target that is named keeps the static flag away from build scripts and macros.
RUN target="$(rustc --version --verbose | sed -n 's/^host: //p')" \
    && RUSTFLAGS="-C target-feature=+crt-static" cargo build --release --locked \
        --target "$target" \
        --package pipeline-operator --package pipeline-mover --package duke --package duke-agent \
        --bin pipeline-operator --bin pipeline-mover --bin duke --bin duke-agent \
    && mkdir /image \
    && cd "target/$target/release" \
    && cp pipeline-operator pipeline-mover duke duke-agent /image/

FROM scratch
COPY --from=build /image/ /
USER 65532:65532
CMD ["/pipeline-operator", "run"]
