//! The periods and timeouts of standalone mode. They have Redis Sentinel's names and defaults, and `SENTINEL DEBUG` can
//! change them. `TILT-TRIGGER` and `TILT-PERIOD` have no effect, because Duke has no TILT mode.

use std::time::Duration;

/// The time constants, which `SENTINEL DEBUG` changes.
#[derive(Clone, Debug)]
pub(crate) struct Periods {
    pub(crate) info: Duration,
    pub(crate) ping: Duration,
    pub(crate) ask: Duration,
    pub(crate) publish: Duration,
    pub(crate) down_after: Duration,
    pub(crate) failover_timeout: Duration,
    pub(crate) tilt_trigger: Duration,
    pub(crate) tilt: Duration,
    pub(crate) slave_reconf: Duration,
    pub(crate) reconnect: Duration,
    pub(crate) election: Duration,
    pub(crate) script_max: Duration,
    pub(crate) script_retry: Duration,
}

impl Periods {
    /// All constants with their names, in the order in which `SENTINEL DEBUG` lists them.
    pub(crate) fn all(&mut self) -> [(&'static str, &mut Duration); 13] {
        [
            ("INFO-PERIOD", &mut self.info),
            ("PING-PERIOD", &mut self.ping),
            ("ASK-PERIOD", &mut self.ask),
            ("PUBLISH-PERIOD", &mut self.publish),
            ("DEFAULT-DOWN-AFTER", &mut self.down_after),
            ("DEFAULT-FAILOVER-TIMEOUT", &mut self.failover_timeout),
            ("TILT-TRIGGER", &mut self.tilt_trigger),
            ("TILT-PERIOD", &mut self.tilt),
            ("SLAVE-RECONF-TIMEOUT", &mut self.slave_reconf),
            ("MIN-LINK-RECONNECT-PERIOD", &mut self.reconnect),
            ("ELECTION-TIMEOUT", &mut self.election),
            ("SCRIPT-MAX-RUNTIME", &mut self.script_max),
            ("SCRIPT-RETRY-DELAY", &mut self.script_retry),
        ]
    }

    /// `SENTINEL DEBUG name value`; the error is the reply.
    pub(crate) fn set(&mut self, name: &str, value: Option<&str>) -> Result<(), String> {
        let all = self.all();
        let found = all
            .into_iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name));
        let (Some((known, period)), Some(value)) = (found, value) else {
            return Err(format!(
                "ERR Unknown option or number of arguments for SENTINEL DEBUG '{name}'"
            ));
        };
        let millis = value.parse::<u32>().ok().filter(|millis| *millis > 0);
        let millis = millis.ok_or_else(|| {
            let known = known.to_ascii_lowercase();
            format!("ERR Invalid argument '{value}' for SENTINEL DEBUG '{known}'")
        })?;
        *period = Duration::from_millis(millis.into());
        Ok(())
    }
}

impl Default for Periods {
    fn default() -> Self {
        let seconds = Duration::from_secs;
        Self {
            info: seconds(10),
            ping: seconds(1),
            ask: seconds(1),
            publish: seconds(2),
            down_after: seconds(30),
            failover_timeout: seconds(180),
            tilt_trigger: seconds(2),
            tilt: seconds(30),
            slave_reconf: seconds(10),
            reconnect: seconds(15),
            election: seconds(10),
            script_max: seconds(60),
            script_retry: seconds(30),
        }
    }
}
