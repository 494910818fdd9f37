//! Passwords, TLS and the ownership of a store.

use std::fs;

use pipeline_mover_api::{Cause, restore::Target};

use crate::bed::process::{free_port, until};
use crate::bed::{Bed, assert_failure, server::Server};

#[test]
fn another_pipelines_store_is_refused_until_its_owner_object_is_deleted() {
    let mut bed = Bed::new("");
    let backup = bed.back_up();
    (bed.config.owner.uid, bed.config.keep_days) = ("2".into(), 0);
    let archiver = bed.start_archiver(100);
    for failure in [
        bed.start_backup().finish().unwrap_err(),
        archiver.wait("it is refused", |status| status.failure),
    ] {
        assert_failure(
            &failure,
            Cause::StoreOwnedByOther,
            "default/shop with UID 1",
        );
    }
    assert_eq!(bed.catalogue().backups, [backup]);
    assert!(!bed.object("stream").exists());

    fs::remove_file(bed.object("owner.json")).unwrap();
    archiver.catch_up(&bed.master);
    assert_eq!(bed.catalogue().owner, Some(bed.config.owner));
}

#[test]
fn a_new_password_and_mutual_tls_take_effect_without_a_restart() {
    let bed = Bed::new("");
    let archiver = bed.archive();
    bed.replica
        .run("ACL SETUSER replica resetpass >rotated; CLIENT KILL TYPE replica");
    archiver.wait("its login fails", |status| {
        status
            .failure
            .filter(|failure| failure.message.contains("WRONGPASS"))
    });

    let folder = bed.config.group.tls_folder.as_ref().unwrap();
    let issued = rcgen::generate_simple_self_signed(["shop".to_owned()]).unwrap();
    let (certificate, key) = (issued.cert.pem(), issued.signing_key.serialize_pem());
    fs::create_dir(folder).unwrap();
    for (name, text) in [
        ("ca.crt", &*certificate),
        ("tls.crt", &certificate),
        ("tls.key", &key),
        ("server.conf", "tls-replication yes\n"),
    ] {
        fs::write(folder.join(name), text).unwrap();
    }
    let files = format!(
        "tls-ca-cert-file {0}/ca.crt; tls-cert-file {0}/tls.crt; tls-key-file {0}/tls.key",
        folder.display()
    );
    let port = free_port();
    bed.replica.run(&format!(
        "CONFIG SET {} tls-port {port}",
        files.replace(';', "")
    ));
    bed.replicas.select(Some(port));
    fs::write(bed.config.group.password_file.as_ref().unwrap(), "rotated").unwrap();
    assert!(!bed.back_up().from_master);
    bed.master.write_every_type(1);
    archiver.catch_up(&bed.master);

    let restorer = bed.start_restore(Target::LatestTime);
    let server = Server::start(&format!("{files}; tls-replication yes"));
    server.follow(restorer.port());
    until("the old password is refused", || {
        server.process.log().contains("WRONGPASS")
    });
    server.run("CONFIG SET masterauth rotated");
    restorer.fill(&server);
    assert_eq!(server.contents(), bed.master.contents());
}
