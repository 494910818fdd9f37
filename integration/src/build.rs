//! Gets the programs of a cluster, once: builds them from pinned Go modules, or installs what is there ready-made.
//!
//! What is built lies in the cache under the hash of everything it is built from: module files,
//! sources, flags and the compiler's version. Touches nothing but the cache and Go's own caches.

use std::{
    fmt::Write as _,
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context, Result, ensure};
use sha2::{Digest, Sha256};
use tokio::process::Command;

use crate::{bootstrap, place, process, progress};

mod ready_made;
pub mod release;
pub mod source;
mod subcommand;

use ready_made::Packaged;
pub(crate) use ready_made::conda;
pub use ready_made::ensure_oauth2_proxy;
pub(crate) use subcommand::ensure_subcommand;

/// The Kubernetes version of a cluster that does not ask for another: the newest that can be had ready-made, too, for
/// building one takes ten minutes.
pub const KUBERNETES: &str = bootstrap::KUBERNETES;

/// The six programs that make a Kubernetes.
const KUBERNETES_PROGRAMS: &[&str] = &[
    "k8s.io/kubernetes/cmd/kube-apiserver",
    "k8s.io/kubernetes/cmd/kube-controller-manager",
    "k8s.io/kubernetes/cmd/kube-proxy",
    "k8s.io/kubernetes/cmd/kube-scheduler",
    "k8s.io/kubernetes/cmd/kubectl",
    "k8s.io/kubernetes/cmd/kubelet",
];

/// The version of helm, as in its module.
const HELM: &str = "4.2.0";

/// The module of the clients of Kubernetes that run beside it. They have one, so that what they share is compiled once.
const ADDONS: &str = "addons";
/// For the compiler: those do little, and most of their libraries never run, so nothing of that is optimised.
const UNOPTIMISED: &[&str] = &[
    "-gcflags=k8s.io/...=-dwarf=false -N -l",
    "-gcflags=sigs.k8s.io/...=-dwarf=false -N -l",
    "-gcflags=github.com/cert-manager/...=-dwarf=false -N -l",
];

/// One module of ours below `integration/go` and what is built in it.
#[derive(Debug, Clone)]
struct Recipe {
    /// What it is called, in the cache and for people.
    name: String,
    /// The folder below `integration/go`.
    folder: String,
    /// Go packages; the programs are named after their last element.
    packages: &'static [&'static str],
    /// The programs' names.
    programs: &'static [&'static str],
    /// For the compiler.
    compiler_flags: &'static [&'static str],
    /// For the linker.
    flags: String,
    /// The packages to install instead where that is possible.
    ready_made: Option<Packaged>,
}

impl Recipe {
    /// One that is always built, and has nothing to tell the linker but to leave symbols out.
    fn simple(
        folder: &str,
        packages: &'static [&'static str],
        programs: &'static [&'static str],
    ) -> Self {
        Self {
            name: folder.to_owned(),
            folder: folder.to_owned(),
            packages,
            programs,
            compiler_flags: &[],
            flags: "-s -w".to_owned(),
            ready_made: None,
        }
    }

    /// One program of the module [`ADDONS`].
    fn addon(package: &'static [&'static str; 1], program: &'static [&'static str; 1]) -> Self {
        Self {
            name: program.concat(),
            compiler_flags: UNOPTIMISED,
            ..Self::simple(ADDONS, package, program)
        }
    }
}

/// Where the programs of a cluster lie.
#[derive(Debug, Clone, Default)]
pub struct Programs {
    /// etcd.
    pub etcd: PathBuf,
    /// The API server.
    pub apiserver: PathBuf,
    /// The controller-manager.
    pub controller_manager: PathBuf,
    /// The scheduler.
    pub scheduler: PathBuf,
    /// The kubelet.
    pub kubelet: PathBuf,
    /// kube-proxy.
    pub proxy: PathBuf,
    /// kubectl.
    pub kubectl: PathBuf,
    /// `CoreDNS`.
    pub coredns: PathBuf,
    /// The process that holds a pod's namespaces.
    pub pause: PathBuf,
    /// A cable that takes its time.
    pub delay: PathBuf,
}

/// Kubernetes versions there is a module for.
///
/// # Errors
/// When the folder of modules cannot be read.
pub fn versions() -> Result<Vec<String>> {
    let folder = modules();
    let entries = fs::read_dir(&folder).with_context(|| format!("reading {}", folder.display()))?;
    let mut versions: Vec<String> = entries
        .flatten()
        .filter_map(|entry| {
            let name = entry.file_name().into_string().ok()?;
            name.strip_prefix("kubernetes-").map(str::to_owned)
        })
        .collect();
    versions.sort();
    Ok(versions)
}

/// Makes sure that everything a cluster of this Kubernetes version runs is built.
///
/// # Errors
/// When there is no module for the version, no Go compiler, or a build fails.
pub async fn ensure_programs(kubernetes: &str) -> Result<Programs> {
    let known = versions()?;
    ensure!(
        known.iter().any(|version| version == kubernetes),
        "Kubernetes {kubernetes} has no folder in integration/go; there are {}",
        known.join(", ")
    );
    let minor = kubernetes.split('.').nth(1).unwrap_or_default();
    let version = "k8s.io/component-base/version";
    let recipe = Recipe {
        name: format!("kubernetes-{kubernetes}"),
        folder: format!("kubernetes-{kubernetes}"),
        compiler_flags: &[],
        packages: KUBERNETES_PROGRAMS,
        programs: &[
            "kube-apiserver",
            "kube-controller-manager",
            "kube-proxy",
            "kube-scheduler",
            "kubectl",
            "kubelet",
        ],
        flags: format!(
            "-s -w -X {version}.gitVersion=v{kubernetes} -X {version}.gitMajor=1 \
             -X {version}.gitMinor={minor}"
        ),
        ready_made: (kubernetes == KUBERNETES)
            .then(|| Packaged::Conda(bootstrap::kubernetes_packages())),
    };
    // Some are fetched while others are built.
    let (built, etcd, coredns, pause, delay) = tokio::try_join!(
        Box::pin(ensure_built(&recipe)),
        Box::pin(ensure_etcd()),
        Box::pin(ensure_coredns()),
        Box::pin(simple("pause", &["."], &["pause"])),
        Box::pin(ensure_delay()),
    )?;
    Ok(Programs {
        etcd: etcd.join("etcd"),
        apiserver: built.join("kube-apiserver"),
        controller_manager: built.join("kube-controller-manager"),
        scheduler: built.join("kube-scheduler"),
        kubelet: built.join("kubelet"),
        proxy: built.join("kube-proxy"),
        kubectl: built.join("kubectl"),
        coredns: coredns.join("coredns"),
        pause: pause.join("pause"),
        delay,
    })
}

async fn ensure_etcd() -> Result<PathBuf> {
    let recipe = Recipe {
        // The API server serves consistent lists from its cache only with etcd 3.4.31, 3.5.13 or later.
        ready_made: Some(Packaged::Debian {
            suite: "trixie",
            package: "etcd-server",
        }),
        ..Recipe::simple("etcd", &["go.etcd.io/etcd/server/v3"], &["etcd"])
    };
    ensure_built(&recipe).await
}

async fn ensure_coredns() -> Result<PathBuf> {
    let recipe = Recipe {
        ready_made: Some(Packaged::Conda(vec![bootstrap::COREDNS.to_owned()])),
        ..Recipe::addon(&["./coredns"], &["coredns"])
    };
    ensure_built(&recipe).await
}

/// Makes sure that a cable that takes its time is built; returns the program.
///
/// # Errors
/// When there is no Go compiler, or the build fails.
pub async fn ensure_delay() -> Result<PathBuf> {
    let folder = simple("delay", &["."], &["delay"]).await?;
    Ok(folder.join("delay"))
}

/// Makes sure that helm is built; returns the program.
///
/// # Errors
/// When there is no Go compiler, or the build fails.
pub async fn ensure_helm() -> Result<PathBuf> {
    let recipe = Recipe {
        ready_made: Some(Packaged::Conda(vec![format!("kubernetes-helm={HELM}")])),
        ..Recipe::simple("helm", &["helm.sh/helm/v4/cmd/helm"], &["helm"])
    };
    Ok(ensure_built(&recipe).await?.join("helm"))
}

/// Makes sure that the validator of bundles for the Operator Lifecycle Manager is built; returns the program.
///
/// # Errors
/// As [`ensure_helm`].
pub async fn ensure_operator_verify() -> Result<PathBuf> {
    const PROGRAM: &str = "operator-verify";
    let packages = &["github.com/operator-framework/api/cmd/operator-verify"];
    Ok(addon(packages, &[PROGRAM]).await?.join(PROGRAM))
}

/// Makes sure that cert-manager's controllers are built; returns the program, and the folder of its definitions.
///
/// # Errors
/// As [`ensure_helm`].
pub async fn ensure_cert_manager() -> Result<(PathBuf, PathBuf)> {
    const PROGRAM: &str = "cert-manager";
    let program = addon(&["./cert-manager"], &[PROGRAM]).await?.join(PROGRAM);
    let mut command = Command::new("go");
    command
        .current_dir(modules().join(ADDONS))
        .args(["mod", "download", "-json"])
        .arg("github.com/cert-manager/cert-manager");
    let module: serde_json::Value = serde_json::from_str(&process::run(&mut command).await?)?;
    let folder = module["Dir"]
        .as_str()
        .context("go says where the module is")?;
    Ok((program, Path::new(folder).join("deploy/crds")))
}

fn modules() -> PathBuf {
    place::workspace().join("integration/go")
}

async fn simple(
    folder: &str,
    packages: &'static [&'static str],
    programs: &'static [&'static str],
) -> Result<PathBuf> {
    ensure_built(&Recipe::simple(folder, packages, programs)).await
}

async fn addon(
    package: &'static [&'static str; 1],
    program: &'static [&'static str; 1],
) -> Result<PathBuf> {
    ensure_built(&Recipe::addon(package, program)).await
}

/// Builds a recipe unless its result lies in the cache; returns the folder of the programs.
async fn ensure_built(recipe: &Recipe) -> Result<PathBuf> {
    let source = modules().join(&recipe.folder);
    let compiler = process::run(Command::new("go").arg("version").current_dir(&source))
        .await
        .context("building a cluster's programs needs Go (https://go.dev/dl) on the path")?;
    let hash = fingerprint(recipe, &source, compiler.trim())?;
    let programs = place::folder(place::cache()?.join("program"))?;
    let name = format!("{}-{hash}", recipe.name);
    let target = programs.join(&name);
    if target.is_dir() {
        return Ok(target);
    }
    let verb = if recipe.ready_made.is_none() {
        "building"
    } else {
        "installing"
    };
    let what = format!("{verb} {}", recipe.name);
    progress::step(&what, async {
        // Another testbed may be at it.
        let lock = place::wait_for_lock(&programs, &recipe.folder).await?;
        if !target.is_dir() {
            let partial = programs.join(format!("{name}.partial"));
            make(recipe, &source, &partial).await?;
            fs::rename(&partial, &target)
                .with_context(|| format!("moving {} into place", target.display()))?;
        }
        drop(lock);
        Ok(target)
    })
    .await
}

async fn make(recipe: &Recipe, source: &Path, output: &Path) -> Result<()> {
    clear(output)?;
    if let Some(packaged) = &recipe.ready_made
        && packaged.install(recipe.programs, output).await?
    {
        return Ok(());
    }
    compile(recipe, source, output).await
}

/// Removes a folder, if it is there.
fn clear(folder: &Path) -> Result<()> {
    if folder.exists() {
        fs::remove_dir_all(folder).with_context(|| format!("removing {}", folder.display()))?;
    }
    Ok(())
}

async fn compile(recipe: &Recipe, source: &Path, output: &Path) -> Result<()> {
    place::folder(output.to_owned())?;
    // One program may take another name than its package's last element, as etcd's does.
    let single = match (recipe.packages, recipe.programs) {
        ([_], [program]) => Some(output.join(program)),
        _ => None,
    };
    let mut command = Command::new("go");
    command
        .current_dir(source)
        .env("CGO_ENABLED", "0")
        // The compiler collects its garbage a quarter as often.
        .env("GOGC", "400")
        .args([
            "build",
            "-trimpath",
            "-buildvcs=false",
            "-gcflags=all=-dwarf=false",
        ])
        .args(recipe.compiler_flags)
        .args(["-ldflags", &recipe.flags, "-o"])
        .arg(single.as_deref().unwrap_or(output))
        .args(recipe.packages);
    // One at a time: two builds side by side would both compile the libraries that they share.
    let lock = place::wait_for_lock(&place::cache()?, "go").await?;
    process::run(&mut command).await?;
    drop(lock);
    for program in recipe.programs {
        ensure!(output.join(program).is_file(), "go build left no {program}");
    }
    Ok(())
}

/// The hash of what a build depends on.
fn fingerprint(recipe: &Recipe, source: &Path, compiler: &str) -> Result<String> {
    let mut digest = Sha256::new();
    for file in files(source)? {
        let file = source.join(file);
        let content = fs::read(&file).with_context(|| format!("reading {}", file.display()))?;
        digest.update(file.file_name().unwrap_or_default().as_encoded_bytes());
        digest.update(content.len().to_le_bytes());
        digest.update(content);
    }
    digest.update(&recipe.flags);
    for word in recipe.packages.iter().chain(recipe.compiler_flags) {
        digest.update(word);
    }
    digest.update(format!("{:?}", recipe.ready_made));
    digest.update(compiler);
    Ok(short(&digest.finalize()))
}

/// All files below a folder, relative to it and in order.
fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut open = vec![folder.to_owned()];
    while let Some(next) = open.pop() {
        let entries = fs::read_dir(&next).with_context(|| format!("reading {}", next.display()))?;
        for entry in entries {
            let path = entry?.path();
            if path.is_dir() {
                open.push(path);
            } else {
                found.push(path.strip_prefix(folder)?.to_owned());
            }
        }
    }
    found.sort();
    Ok(found)
}

/// The first twelve hexadecimal digits: enough to tell versions apart.
pub(crate) fn short(digest: &[u8]) -> String {
    hexadecimal(digest.get(..6).unwrap_or(digest))
}

/// Bytes as hexadecimal digits.
pub(crate) fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        // Writing to a String cannot fail.
        write!(text, "{byte:02x}").ok();
        text
    })
}
