//! Masters that are known by hosts' names, which mean other addresses in time.

use duke_core::{Errand, Output};
use duke_resp::Frame;

use crate::stage::Stage;

const HEAD: &str = "port 26379\nsentinel resolve-hostnames yes\n";

/// Another sentinel names this master in this epoch.
fn hello(stage: &mut Stage, master: &str, epoch: u64) {
    let id = "2".repeat(40);
    stage.ask(&format!(
        "PUBLISH __sentinel__:hello 10.0.1.2,26379,{id},{epoch},pond,{master},6379,{epoch}"
    ));
    stage.written();
}

#[test]
fn a_name_is_looked_up_anew_when_it_is_to_be_monitored() {
    let mut stage = Stage::new(&format!("{HEAD}sentinel monitor pond db 6379 2\n"));
    stage.resolved("db", [10, 0, 0, 1]);
    stage.ask("SENTINEL REMOVE pond");
    stage.written();
    stage.wanted.clear();
    stage.ask("SENTINEL MONITOR pond db 6379 2");
    stage.pass(100);
    assert_eq!(stage.connections(6379), [], "where it was before");
    stage.resolved("db", [10, 0, 0, 2]);
    stage.written();
    assert_eq!(stage.answers(), [Frame::ok()]);
    assert!(format!("{:?}", stage.wanted).contains("10.0.0.2:6379"));
}

#[test]
fn a_name_by_which_another_sentinel_knows_the_master_is_looked_up() {
    let mut stage = Stage::new(&format!("{HEAD}sentinel monitor pond 10.0.0.1 6379 2\n"));
    hello(&mut stage, "db", 0);
    let host = "db".to_owned();
    let lookup = Output::Errand(Errand::Resolve { host });
    assert!(stage.wanted.contains(&lookup));
}

#[test]
fn a_former_master_at_the_address_of_an_earlier_one_does_not_take_its_place_on_the_list() {
    let mut stage = Stage::new(&format!("{HEAD}sentinel monitor pond first 6379 2\n"));
    stage.resolved("first", [10, 0, 0, 1]);
    stage.resolved("second", [10, 0, 0, 2]);
    hello(&mut stage, "second", 1);
    stage.resolved("first", [10, 0, 0, 9]);
    stage.resolved("second", [10, 0, 0, 1]);
    hello(&mut stage, "10.0.0.3", 2);
    stage.answers();
    stage.ask("SENTINEL REPLICAS pond");
    assert_eq!(stage.answers()[0].as_array().unwrap().len(), 2);
}

#[test]
fn a_master_that_is_well_is_kept_although_all_others_name_another_in_its_epoch() {
    for other in ["10.0.0.9", "unresolved"] {
        let mut stage = Stage::new(&format!("{HEAD}sentinel monitor pond 10.0.0.1 6379 2\n"));
        for at in ["2", "3"] {
            let id = at.repeat(40);
            stage.ask(&format!(
                "PUBLISH __sentinel__:hello 10.0.1.{at},26379,{id},0,pond,{other},6379,0"
            ));
            stage.written();
        }
        stage.answers();
        stage.ask("SENTINEL GET-MASTER-ADDR-BY-NAME pond");
        let own = Frame::Array(vec![Frame::bulk("10.0.0.1"), Frame::bulk("6379")]);
        assert_eq!(stage.answers(), [own], "{other}");
    }
}
