//! Copies function libraries between masters. Valkey's slot migration omits them, and Redis's omits those loaded after it began.

use std::collections::BTreeMap;

use redis::{Value, cmd, from_redis_value_ref};

use crate::{
    redis_client::{Connection, Error},
    render::user::Identity,
};

/// Granted before each use, so that servers that started with any ACL file have them.
const RIGHTS: [&str; 2] = ["+function|list", "+function|load"];

/// The code of each library, by its name.
async fn libraries(master: &Connection) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, Error> {
    let mut grant = cmd("ACL");
    grant.arg("SETUSER").arg(Identity::Operator.key());
    master.ask::<()>(grant.arg(&RIGHTS[..])).await?;
    let mut list = cmd("FUNCTION");
    let listed: Vec<Value> = master.ask(list.arg("LIST").arg("WITHCODE")).await?;
    let bytes = |value: &Value| from_redis_value_ref::<Vec<u8>>(value).ok();
    let field = |library: &Value, name: &str| {
        let mut fields = library.as_map_iter()?;
        let (_, value) = fields.find(|(key, _)| bytes(key).as_deref() == Some(name.as_bytes()))?;
        bytes(value)
    };
    let read = |library: &Value| field(library, "library_name").zip(field(library, "library_code"));
    let all: Option<BTreeMap<_, _>> = listed.iter().map(read).collect();
    all.ok_or_else(|| Error::Garbled {
        address: master.address(),
        message: "FUNCTION LIST returned a library without a name or code".to_owned(),
    })
}

/// Loads the libraries that `target` lacks. With `replaces`, it also gets the source's version of the others.
pub(super) async fn copy(
    source: &Connection,
    target: &Connection,
    replaces: bool,
) -> Result<(), Error> {
    let desired = libraries(source).await?;
    if desired.is_empty() {
        return Ok(());
    }
    let present = libraries(target).await?;
    for (name, code) in &desired {
        if present.get(name).is_none_or(|own| replaces && own != code) {
            let mut load = cmd("FUNCTION");
            load.arg("LOAD").arg("REPLACE").arg(code.as_slice());
            target.ask::<()>(&load).await?;
        }
    }
    Ok(())
}
