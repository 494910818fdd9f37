//! Gives the copy of a Pipeline its own names for the Secrets of `spec.bindings`.

use kube::ResourceExt as _;

use crate::api::Pipeline;

/// Appends the copy's name to each binding Secret and generated `passwordSecret`, and returns a note for each.
///
/// The source's Secrets belong to the source, and are deleted with it.
pub(super) fn rename(copy: &mut Pipeline) -> Vec<String> {
    let (name, mut notes) = (copy.name_any(), Vec::new());
    for entry in &mut copy.spec.bindings {
        entry.secret_name = format!("{}-{name}", entry.secret_name);
        let (user, secret) = (&entry.user, &entry.secret_name);
        notes.push(format!("The login of user {user} is in secret/{secret}."));
    }
    for user in copy.spec.auth.iter_mut().flat_map(|auth| &mut auth.users) {
        let mut entries = copy.spec.bindings.iter();
        if entries.any(|it| it.user == user.name && it.generate_password) {
            let secret = &mut user.password_secret.name;
            *secret = format!("{secret}-{name}");
            notes.push(format!(
                "User {} gets a new password, in secret/{secret}.",
                user.name
            ));
        }
    }
    notes
}
