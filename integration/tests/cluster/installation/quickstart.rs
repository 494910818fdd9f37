//! The pages that newcomers read first: every command in them is typed as it stands, in a cluster that has nothing yet.

use std::fs;

use anyhow::{Context, Result, ensure};
use integration::{place, scene::patiently};
use pipeline_operator::api::image::OPERATOR;

use crate::bed::{Bed, SETTLE};

/// What stands for a registry of the reader's own.
const REGISTRY: &str = "REGISTRY";
/// The one whose images the nodes have.
const USUAL: &str = "docker.io/pipelineoperator";

/// A command, and what the page says that it prints.
#[derive(Debug, Default)]
struct Command {
    line: String,
    output: Vec<String>,
}

/// The commands of a page, from its blocks of the language `console`, as a reader with this registry types them.
fn commands(page: &str, registry: &str) -> Vec<Command> {
    let blocks = page.split("```console\n").skip(1);
    let blocks = blocks.filter_map(|rest| Some(rest.split_once("```")?.0));
    let mut commands: Vec<Command> = Vec::new();
    for line in blocks.flat_map(str::lines) {
        if let Some(typed) = line.strip_prefix("$ ") {
            commands.push(Command {
                line: typed.replace(REGISTRY, registry),
                output: Vec::new(),
            });
        } else if let Some(last) = commands.last_mut() {
            last.output.push(line.to_owned());
        }
    }
    commands
}

/// The words of what a command prints, but for those that differ: ages, and which pod is master.
fn words(output: &str) -> Vec<&str> {
    let is_age = |word: &str| word.starts_with(char::is_numeric) && word.ends_with(['s', 'm']);
    let differs = |word: &str| is_age(word) || word.starts_with("pipeline-example-");
    let words = output.split_whitespace();
    words.filter(|word| !differs(word)).collect()
}

/// Types all commands of a page. One that shows what it prints is repeated until it does.
async fn follow(bed: &Bed, file: &str, registry: &str) -> Result<()> {
    let page = fs::read_to_string(place::workspace().join(file))?;
    let commands = commands(&page, registry);
    ensure!(commands.len() > 2, "{file} has commands");
    for Command { line, output } in commands {
        if line.starts_with("docker ") {
            // That takes a quarter of an hour, and is for those whose cluster cannot pull the image.
            if registry != USUAL {
                bed.docker(&line, &OPERATOR.replace(USUAL, registry))
                    .await?;
            }
            continue;
        }
        if output.is_empty() {
            let typed = bed.shell(&line).await;
            typed.with_context(|| format!("{file}: {line}"))?;
            continue;
        }
        let expected = output.join("\n");
        patiently(&format!("{file}: {line}"), SETTLE, async || {
            let printed = bed.shell(&line).await?;
            ensure!(words(&printed) == words(&expected), "it prints {printed}");
            Ok(())
        })
        .await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn what_newcomers_are_told_to_type_works() -> Result<()> {
    let bed = Bed::alone().await?;
    bed.without_operator(async |bed| {
        // Ends with taking everything away again.
        follow(bed, "docs/quickstart.md", USUAL).await?;
        follow(bed, "README.md", USUAL).await?;
        bed.shell("kubectl delete pipeline example").await.map(drop)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "told in the long form"]
async fn it_works_with_the_image_that_the_dockerfile_makes() -> Result<()> {
    let bed = Bed::alone().await?;
    let newcomer =
        async |bed: &Bed| follow(bed, "docs/quickstart.md", "registry.example/team").await;
    bed.without_operator(newcomer).await
}
