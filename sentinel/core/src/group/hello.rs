//! The hello message, in which a sentinel announces itself and the master that it knows.
//!
//! Sentinels learn of each other and of failovers from these messages. The format is Redis Sentinel's. Dukes in managed
//! mode append further fields.

use std::fmt;

/// The Pub/Sub channel for hello messages.
pub(crate) const CHANNEL: &str = "__sentinel__:hello";

/// `ip,port,id,epoch,name,master-ip,master-port,config-epoch`
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Hello {
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) id: String,
    pub(crate) current_epoch: u64,
    pub(crate) name: String,
    pub(crate) master_host: String,
    pub(crate) master_port: u16,
    pub(crate) config_epoch: u64,
}

impl Hello {
    /// Parses the standard fields, and also returns any that follow. `None` if the text is not a hello.
    pub(crate) fn read(text: &str) -> Option<(Self, impl Iterator<Item = &str>)> {
        let mut fields = text.split(',');
        let mut next = || fields.next();
        let hello = Self {
            host: next()?.to_owned(),
            port: next()?.parse().ok()?,
            id: next()?.to_owned(),
            current_epoch: next()?.parse().ok()?,
            name: next()?.to_owned(),
            master_host: next()?.to_owned(),
            master_port: next()?.parse().ok()?,
            config_epoch: next()?.parse().ok()?,
        };
        Some((hello, fields))
    }
}

/// Whether two hellos differ at most in the sender's current epoch.
pub(crate) fn is_same_but_for_epoch(one: &[u8], other: &[u8]) -> bool {
    fn rest(text: &[u8]) -> impl Iterator<Item = (usize, &[u8])> {
        let fields = text.splitn(5, |byte| *byte == b',').enumerate();
        fields.filter(|(index, _)| *index != 3)
    }
    one == other || rest(one).eq(rest(other))
}

impl fmt::Display for Hello {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            host,
            port,
            id,
            name,
            ..
        } = self;
        let (epoch, made) = (self.current_epoch, self.config_epoch);
        let (master, at) = (&self.master_host, self.master_port);
        write!(f, "{host},{port},{id},{epoch},{name},{master},{at},{made}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_current_epoch_may_differ_in_a_repetition() {
        let fields = [
            "10.0.0.4", "26379", "c", "7", "lake", "10.0.0.1", "6379", "6",
        ];
        for index in 0..fields.len() {
            let mut other = fields;
            other[index] = "12";
            let [one, other] = [fields, other].map(|it| it.join(",").into_bytes());
            assert_eq!(is_same_but_for_epoch(&one, &other), index == 3);
        }
    }

    #[test]
    fn a_hello_has_eight_fields() {
        let id = "c".repeat(40);
        let text = format!("10.0.0.4,26379,{id},7,lake,10.0.0.1,6379,6");
        let (hello, more) = Hello::read(&text).unwrap();
        assert_eq!(
            (hello.port, hello.current_epoch, hello.config_epoch),
            (26379, 7, 6)
        );
        assert_eq!((&hello.id, hello.master_host.as_str()), (&id, "10.0.0.1"));
        assert_eq!((hello.to_string(), more.count()), (text.clone(), 0));
        let longer = format!("{text},2");
        let (_, more) = Hello::read(&longer).unwrap();
        assert_eq!(more.collect::<Vec<_>>(), ["2"]);
        assert!(Hello::read("junk").is_none());
    }
}
