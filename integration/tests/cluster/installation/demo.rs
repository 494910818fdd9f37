//! `cargo demo`, on a cluster of its own kind and by a context. `UPDATE=1` keeps its recording for the documentation.

use std::{env, fs};

use anyhow::{Result, ensure};
use integration::{place, scene::patiently};
use pipeline_model::api::image::{OPERATOR, REDIS};
use tempfile::NamedTempFile;

use crate::bed::{Bed, SETTLE};

/// Runs it with these options, and takes its group away again; returns all that it said, each line behind the seconds of silence
/// before it, which are sixty at most.
async fn shown(bed: &Bed, options: &str) -> Result<String> {
    let timed = r#"SECONDS=0; while read -r line; do echo "$SECONDS $line"; SECONDS=0; done"#;
    let said = bed
        .shell(&format!("cargo demo {options} 2>&1 | ({timed})"))
        .await;
    bed.shell(
        "kubectl delete pipeline example && kubectl delete pvc -l kubernetes.lol/pipeline=example",
    )
    .await?;
    patiently("its pods and Secrets are gone", SETTLE, async || {
        let left = bed
            .shell("kubectl get pods,secrets -l kubernetes.lol/pipeline=example -o name")
            .await?;
        ensure!(left.is_empty(), "{left}");
        Ok(())
    })
    .await?;
    let said = said?;
    let silences = said
        .lines()
        .filter_map(|line| line.split_once(' ')?.0.parse::<u64>().ok());
    ensure!(
        silences.max().is_some_and(|seconds| seconds <= 60),
        "{said}"
    );
    Ok(said)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn the_demo_shows_a_failover_and_records_it() -> Result<()> {
    let bed = Bed::alone().await?;
    let picture = NamedTempFile::new()?;
    shown(
        &bed,
        &format!(
            "--cluster {} --record {}",
            Bed::name(),
            picture.path().display()
        ),
    )
    .await?;
    let picture = fs::read_to_string(picture)?;
    ensure!(picture.contains("no write succeeded for"), "{picture}");
    if env::var_os("UPDATE").is_some() {
        fs::write(place::workspace().join("docs/picture/demo.svg"), picture)?;
    }
    let said = shown(&bed, "--context $(kubectl config current-context)").await?;
    for words in [
        "The demo compiles its program",
        OPERATOR,
        REDIS,
        "no write succeeded for",
    ] {
        ensure!(said.contains(words), "{said}");
    }
    Ok(())
}
