//! For how long a client cannot write when the master is killed, cut off, frozen or moved: with Dukes and with stock Sentinels
//! in one run, each pod on a machine of its own.

use anyhow::Result;
use clap::Args;
use pipeline_model::api::Durability;

use super::{
    checks, conclude, go_through,
    schedule::{BLOWS, Choice, Scope},
    table,
};
use crate::progress;

/// How many blows there are.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// So many kills for each kind of sentinel, rounded up to tens.
    #[arg(long, default_value_t = 300)]
    kills: u32,
    /// So many of each other blow.
    #[arg(long, default_value_t = 40)]
    others: u32,
    /// So many groups at a time.
    #[arg(long, default_value_t = 4)]
    parallel: usize,
}

impl Plan {
    /// So many blows at groups as a Pipeline has them by default, with the servers' releases in turns.
    fn series(&self, scope: Scope, blows: u32) -> super::Plan {
        super::Plan {
            runs: blows.div_ceil(BLOWS),
            seed: 0,
            parallel: self.parallel,
            beside_stock: true,
            keep: false,
            programs: None,
            choice: Choice {
                durability: Some(Durability::Bounded),
                pods: Some(3),
                scope: Some(scope),
                ..Choice::default()
            },
        }
    }
}

/// Strikes, prints a table and a closing line, and says whether the Dukes' groups kept their promises.
///
/// # Errors
/// When programs are missing, or machines cannot be made.
pub async fn run(plan: &Plan) -> Result<bool> {
    let kills = plan.series(Scope::Kills, plan.kills);
    let mut schedules = kills.schedules();
    for scope in [Scope::BlackHoles, Scope::Freezes, Scope::Moves] {
        schedules.extend(plan.series(scope, plan.others).schedules());
    }
    let runs = go_through(&kills, schedules).await?;
    progress::print(&table::of_outages(&runs));
    Ok(conclude(checks(&runs)))
}
