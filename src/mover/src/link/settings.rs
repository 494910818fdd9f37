//! Reads a source server's settings with `CONFIG GET` or, if that is denied, from the ACL user names in which a Pipeline
//! publishes them.

use std::collections::BTreeMap;

use pipeline_mover_api::published::{self, SETTINGS};

use super::frame::{field, text};
use crate::client::{Client, Error};

type Settings = BTreeMap<String, String>;

/// Remembers which method works on a connection, because a server logs each command that it denies.
#[derive(Default)]
pub(super) struct Reader {
    uses_published: bool,
}

impl Reader {
    /// The values of [`SETTINGS`] that the server has, or its refusal of `CONFIG GET`.
    pub(super) async fn read(&mut self, client: &mut Client) -> Result<Settings, Error> {
        if self.uses_published
            && let Some(settings) = from_users(client).await?
        {
            return Ok(settings);
        }
        self.uses_published = false;
        match from_config(client).await {
            Err(refusal @ Error::Refused { .. }) => {
                let settings = from_users(client).await?.ok_or(refusal)?;
                self.uses_published = true;
                Ok(settings)
            }
            other => other,
        }
    }
}

async fn from_config(client: &mut Client) -> Result<Settings, Error> {
    // Before Redis 7, `CONFIG GET` takes one name.
    for name in SETTINGS {
        client.send(&["CONFIG", "GET", name]).await?;
    }
    let (mut settings, mut refusal) = (Settings::new(), None);
    for name in SETTINGS {
        match client.reply("CONFIG").await {
            Ok(reply) => {
                settings.extend(field(&reply, name).map(|it| (name.to_owned(), it.to_owned())));
            }
            Err(error @ Error::Refused { .. }) => refusal = Some(error),
            Err(error) => return Err(error),
        }
    }
    refusal.map_or(Ok(settings), Err)
}

/// Reads the published settings. Returns `None` if the server publishes none.
async fn from_users(client: &mut Client) -> Result<Option<Settings>, Error> {
    let reply = match client.call(&["ACL", "USERS"]).await {
        Err(Error::Refused { .. }) => return Ok(None),
        other => other?,
    };
    let users = reply.as_array().into_iter().flatten().filter_map(text);
    let settings = users.filter_map(published::setting);
    let settings: Settings = settings
        .map(|(key, it)| (key.to_owned(), it.to_owned()))
        .collect();
    Ok((!settings.is_empty()).then_some(settings))
}
