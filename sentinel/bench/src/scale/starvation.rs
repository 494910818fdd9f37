//! Sentinels that get less of a processor than they need, without ever being stopped for long.

use std::{
    hint::spin_loop,
    sync::Arc,
    thread::{self, available_parallelism},
};

use anyhow::Result;
use duke_testkit::Process;
use rustix::process::{Pid, setpriority_process};

/// Beside a busy thread a process this nice has about a tenth of their processor.
const NICENESS: i32 = 10;

/// Keeps all processors busy until it is dropped.
#[derive(Debug)]
pub(super) struct Starvation {
    _lasts: Arc<()>,
}

impl Starvation {
    /// These processes go last.
    pub(super) fn of(processes: &[Process]) -> Result<Self> {
        for process in processes {
            setpriority_process(Pid::from_raw(process.id().try_into()?), NICENESS)?;
        }
        let lasts = Arc::new(());
        for _ in 0..available_parallelism()?.get() {
            let lasts = Arc::downgrade(&lasts);
            thread::spawn(move || {
                while lasts.strong_count() > 0 {
                    spin_loop();
                }
            });
        }
        Ok(Self { _lasts: lasts })
    }
}
