//! Runs the commands of the quickstart as they are written, in a cluster without the operator.

use std::{fs, path::Path};

use anyhow::{Context, Result, ensure};
use integration::{image, place, scene::patiently};
use pipeline_model::api::image::OPERATOR;

use crate::bed::{Bed, SETTLE};

const QUICKSTART: &str = "docs/quickstart.md";

/// A command, and the output that the page shows for it.
#[derive(Debug)]
struct Command {
    line: String,
    output: Vec<String>,
}

impl Command {
    /// Whether it builds or loads the image or the plugin.
    fn is_build(&self) -> bool {
        ["docker ", "kind "]
            .iter()
            .any(|it| self.line.starts_with(it))
    }
}

/// The commands in a page's `console` blocks.
fn commands(file: &str) -> Result<Vec<Command>> {
    let page = fs::read_to_string(place::workspace().join(file))?;
    let blocks = page.split("```console\n").skip(1);
    let blocks = blocks.filter_map(|rest| Some(rest.split_once("```")?.0));
    let mut commands: Vec<Command> = Vec::new();
    for line in blocks.flat_map(str::lines) {
        if let Some(typed) = line.strip_prefix("$ ") {
            commands.push(Command {
                line: typed.to_owned(),
                output: Vec::new(),
            });
        } else if let Some(last) = commands.last_mut() {
            last.output.push(line.to_owned());
        }
    }
    ensure!(commands.len() > 2, "{file} has commands");
    Ok(commands)
}

/// The words of an output, without those that vary: ages, measured figures and the master's name.
fn words(output: &str) -> Vec<&str> {
    let is_figure = |word: &str| word.starts_with(char::is_numeric) && !word.contains('/');
    let varies = |word: &str| is_figure(word) || word.starts_with("pipeline-example-");
    output
        .split_whitespace()
        .filter(|word| !varies(word))
        .collect()
}

/// Runs the commands that follow the builds. With `plugin`, that folder replaces the one that the page adds to `PATH`.
async fn follow(bed: &Bed, plugin: Option<&Path>) -> Result<()> {
    let mut export = String::new();
    for command in commands(QUICKSTART)?.iter().filter(|it| !it.is_build()) {
        let line = &command.line;
        if line.starts_with("export PATH=") {
            export = plugin.map_or_else(
                || line.clone(),
                |it| format!("export PATH='{}':$PATH", it.display()),
            );
            continue;
        }
        let expected = command.output.join("\n");
        let run = async || {
            let printed = bed.shell(&format!("{export}\n{line}")).await?;
            ensure!(
                expected.is_empty() || words(&printed) == words(&expected),
                "it prints {printed}"
            );
            ensure!(!printed.contains(" of 0 acknowledged"), "{printed}");
            Ok(())
        };
        // Only a look at the status may be repeated.
        if line.starts_with("kubectl get ") {
            patiently(line, SETTLE, run).await?;
        } else {
            run().await.with_context(|| line.clone())?;
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_newcomers_are_told_to_type_works() -> Result<()> {
    let mut quickstart = commands(QUICKSTART)?.into_iter();
    for Command { line, .. } in commands("README.md")? {
        ensure!(
            quickstart.any(|it| it.line == line),
            "the README's commands must be the quickstart's, in the same order: {line}"
        );
    }
    // The nodes already have the testbed's image under the manifest's name.
    let plugin = image::operator().await?;
    let bed = Bed::alone().await?;
    bed.without_operator(async |bed| follow(bed, Some(&plugin)).await)
        .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn it_works_with_the_image_that_the_dockerfile_makes() -> Result<()> {
    let builds = commands(QUICKSTART)?.into_iter().filter(Command::is_build);
    let builds: Vec<String> = builds.map(|it| it.line).collect();
    let bed = Bed::alone().await?;
    bed.without_operator(async |bed| {
        bed.docker(&builds.join(" && "), OPERATOR).await?;
        let outcome = follow(bed, None).await;
        // The other tests need the testbed's image under this name again.
        bed.cluster()
            .load_images(&[image::ensure_project().await?])
            .await?;
        outcome
    })
    .await
}
