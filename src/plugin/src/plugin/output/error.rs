//! Turns an error into text for the user. Every command uses this, because some errors of `kube` display their debug output.

use std::error::Error;

use kube::client::AuthError;

/// The error and its causes, each once.
pub(crate) fn describe(error: impl Into<anyhow::Error>) -> String {
    let (error, mut parts) = (error.into(), Vec::<String>::new());
    for cause in error.chain() {
        if let Some(text) = reworded(cause) {
            parts.push(text);
            break;
        }
        let text = own_text(cause);
        if !text.is_empty() && !parts.iter().any(|it| it.contains(&text)) {
            parts.push(text);
        }
    }
    parts.join(": ")
}

/// Replaces an error that displays debug output, together with its causes.
fn reworded(error: &(dyn Error + 'static)) -> Option<String> {
    if let Some(kube::Error::Api(status)) = error.downcast_ref() {
        return Some(if status.message.is_empty() {
            format!("the API server returned status {}", status.code)
        } else {
            status.message.clone()
        });
    }
    // Its own text includes the program's environment and standard output, which can hold credentials.
    let Some(AuthError::AuthExecRun { out, .. }) = error.downcast_ref() else {
        return None;
    };
    let complaint = String::from_utf8_lossy(&out.stderr);
    let text = format!(
        "the kubeconfig's credential plugin failed ({}). {complaint}",
        out.status
    );
    Some(text.trim_end().to_owned())
}

/// Many errors end with the text of their cause, and some add only the name of their variant.
fn own_text(error: &(dyn Error + 'static)) -> String {
    if let Some(kube::Error::Service(_) | kube::Error::HyperError(_)) = error.downcast_ref() {
        return "the request to the API server failed".to_owned();
    }
    let text = error.to_string();
    let own = error
        .source()
        .and_then(|cause| text.strip_suffix(&format!(": {cause}")));
    own.unwrap_or(&text).to_owned()
}

#[cfg(test)]
mod tests {
    use std::{
        fs, io,
        os::unix::process::ExitStatusExt as _,
        path::PathBuf,
        process::{ExitStatus, Output},
    };

    use anyhow::anyhow;
    use kube::{core::Status, runtime::watcher};

    use super::*;

    fn refusal(message: &str) -> kube::Error {
        kube::Error::Api(Status::failure(message, "NotFound").with_code(404).boxed())
    }

    #[test]
    fn an_error_is_described_without_debug_output_or_repetition() {
        let login = || AuthError::AuthExecRun {
            cmd: "TOKEN=\"secret\" \"login\"".to_owned(),
            out: Box::new(Output {
                status: ExitStatus::from_raw(1 << 8),
                stdout: b"secret".to_vec(),
                stderr: b"the session has expired\n".to_vec(),
            }),
        };
        let expired =
            "the kubeconfig's credential plugin failed (exit status: 1). the session has expired";
        let unreachable = kube::Error::Service(Box::new(io::Error::other("connection refused")));
        for (error, expected) in [
            (
                anyhow!(refusal("services \"typo\" not found")).context("taking over service/typo"),
                "taking over service/typo: services \"typo\" not found".to_owned(),
            ),
            (
                anyhow!(refusal("")),
                "the API server returned status 404".to_owned(),
            ),
            (
                anyhow!(watcher::Error::WatchStartFailed(refusal("gone"))),
                "failed to start watching object: gone".to_owned(),
            ),
            (
                anyhow!(unreachable),
                "the request to the API server failed: connection refused".to_owned(),
            ),
            (
                anyhow!(kube::Error::Auth(login())),
                format!("auth error: {expired}"),
            ),
            (
                anyhow!(kube::Error::Service(Box::new(login()))),
                format!("the request to the API server failed: {expired}"),
            ),
            (anyhow!("cause").context("step"), "step: cause".to_owned()),
        ] {
            assert_eq!(describe(error), expected);
        }
    }

    #[test]
    fn no_command_formats_an_error_itself() {
        let mut paths = vec![PathBuf::from(concat!(env!("CARGO_MANIFEST_DIR"), "/src"))];
        while let Some(path) = paths.pop() {
            if path.file_stem().is_some_and(|it| it == "tests") {
                continue;
            }
            if let Ok(entries) = fs::read_dir(&path) {
                paths.extend(entries.map(|it| it.unwrap().path()));
            } else if path.extension().is_some_and(|it| it == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                let code = text.split("mod tests {").next().unwrap();
                for pattern in ["{error}", "{error:?", ":#}"] {
                    assert!(
                        !code.contains(pattern),
                        "{}: replace {pattern} with error::describe",
                        path.display()
                    );
                }
            }
        }
    }
}
