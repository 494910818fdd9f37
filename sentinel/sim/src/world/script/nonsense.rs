//! Servers and Dukes that say what no true one does. Nothing is promised of a group with them but that its Dukes bear it.

use duke_core::RequestId;
use duke_resp::{Bytes, BytesMut, Frame, ReplyDecoder, ReplyLimit};

use crate::{
    network::{ConnectionId, Host, Kind},
    world::{Message, World},
};

/// A text that a host never says as it is.
#[derive(Debug)]
pub(in crate::world) struct Distortion {
    host: Host,
    old: String,
    new: String,
}

impl Distortion {
    fn apply(&self, frame: &mut Frame) {
        let distorted = |text: &[u8]| {
            let text = String::from_utf8_lossy(text);
            text.replacen(&self.old, &self.new, 1)
        };
        match frame {
            Frame::Bulk(text) | Frame::Error(text) | Frame::Simple(text) => {
                *text = Bytes::from(distorted(text));
            }
            Frame::Integer(number) => {
                let text = distorted(number.to_string().as_bytes());
                *frame = text
                    .parse()
                    .map_or_else(|_| Frame::bulk(text), Frame::Integer);
            }
            Frame::Array(items) => items.iter_mut().for_each(|item| self.apply(item)),
            // Neither servers nor Dukes say these here.
            Frame::BigNumber(_)
            | Frame::Boolean(_)
            | Frame::Double(_)
            | Frame::Map(_)
            | Frame::Null
            | Frame::NullArray
            | Frame::Push(_)
            | Frame::Set(_)
            | Frame::Verbatim { .. } => {}
        }
    }
}

impl World {
    /// Whatever a host says on the Dukes' connections has `new` for the first `old` in each of its texts from now on.
    pub(crate) fn distort(&mut self, host: Host, old: String, new: String) {
        self.distortions.push(Distortion { host, old, new });
    }

    /// What a Duke hears of a frame that comes on this connection of its own.
    pub(in crate::world) fn distorted(&self, id: ConnectionId, mut frame: Frame) -> Frame {
        for distortion in &self.distortions {
            let from = self.network.get(id).map(|connection| connection.ends[1]);
            if from == Some(distortion.host) {
                distortion.apply(&mut frame);
            }
        }
        frame
    }

    /// A host says the frames in this text on every connection that a Duke has to it.
    pub(crate) fn babble(&mut self, host: Host, text: &str) {
        let all = self.network.connections();
        let links =
            all.filter(|it| it.open && it.ends[1] == host && matches!(it.kind, Kind::Duke(_)));
        let links: Vec<ConnectionId> = links.map(|it| it.id).collect();
        let mut bytes = BytesMut::from(text);
        let mut decoder = ReplyDecoder::new(ReplyLimit::default());
        while let Ok(Some(frame)) = decoder.decode(&mut bytes) {
            for id in &links {
                self.send(
                    *id,
                    0,
                    Message::Reply(RequestId(u64::MAX), frame.clone(), None),
                );
            }
        }
    }
}
