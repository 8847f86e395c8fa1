//! Fixed histories for cases that random ones reach too rarely to guard them in every run.

mod warnings;

use std::collections::BTreeSet;

use crate::{
    check,
    operation::{
        Event::{self, Acknowledge, DependOn, Fault, Outage, Recovery},
        Operation::{self, BackUp, Configure, LoseQuorum, Rejoin, Restore, RollBack, Wait},
    },
    run::History,
    world::{
        Edit, Id, Inbox, Inhibition, Layer, Loss, Name, NodeState, Paging,
        Part::{DataMount, PodMount, Raid, Response, Unit, VarMount},
        Routes,
        Severity::{Critical, Warning},
        Symptom, TICK, Team,
    },
};

fn db(event: Event) -> Operation {
    Operation::On(Id(Name::Db, Team::Shop), event)
}

/// Checks a history in which everything goes to the pager, and returns the number of keys that it rings for.
fn pages(is_upgraded: bool, steps: &[Operation]) -> usize {
    pages_with(Routes { paging: Paging::Everything, ..Routes::default() }, is_upgraded, steps)
}

fn pages_with(routes: Routes, is_upgraded: bool, steps: &[Operation]) -> usize {
    let operations = [steps, &[Wait(110)]].concat();
    let (transcript, _) = check("the example", History { routes, is_upgraded, operations });
    let keys: BTreeSet<_> = transcript
        .messages()
        .filter(|(_, message)| message.inbox == Inbox::Pager(Team::Shop, 0))
        .map(|(_, message)| &message.key)
        .collect();
    keys.len()
}

#[test]
fn an_upgrade_repeats_no_acknowledged_page_and_a_later_fault_pages() {
    let steps = [
        db(Fault(Raid, Critical)),
        db(Fault(VarMount, Critical)),
        Wait(60),
        db(Acknowledge),
        Operation::Restart,
        Operation::Upgrade,
        Wait(600),
        db(Fault(DataMount, Critical)),
    ];
    assert_eq!(pages(false, &steps), 2);
}

#[test]
fn the_outage_of_another_teams_namesake_inhibits_no_warning() {
    let routes = Routes { inhibition: Inhibition::All, ..Routes::default() };
    let of_bank = Operation::On(Id(Name::Db, Team::Bank), Fault(VarMount, Critical));
    let operations = vec![of_bank, Wait(60), db(Fault(VarMount, Warning)), Wait(200)];
    let (transcript, _) = check("the example", History { routes, is_upgraded: true, operations });
    assert!(transcript.messages().any(|(_, one)| one.inbox == Inbox::Chat(Team::Shop)));
}

#[test]
fn two_full_mounts_are_named_in_one_page() {
    let steps = [db(Fault(VarMount, Critical)), db(Fault(PodMount, Critical))];
    assert_eq!(pages(true, &steps), 1);
}

#[test]
fn another_fault_pages_while_the_recovery_from_the_first_waits_to_be_sent() {
    let steps = [
        db(Fault(VarMount, Critical)),
        Wait(30),
        db(Recovery(VarMount)),
        Wait(30),
        db(Fault(Raid, Critical)),
    ];
    assert_eq!(pages(true, &steps), 2);
}

#[test]
fn an_acknowledgement_of_the_warning_does_not_cover_the_return_to_critical() {
    let steps = [
        db(Fault(VarMount, Critical)),
        Wait(30),
        db(Fault(VarMount, Warning)),
        Wait(40),
        db(Acknowledge),
        db(Fault(VarMount, Critical)),
    ];
    assert_eq!(pages(true, &steps), 2);
}

#[test]
fn an_acknowledgement_does_not_cover_a_fault_that_had_ended() {
    let steps = [
        db(Fault(Raid, Critical)),
        db(Fault(VarMount, Critical)),
        Wait(60),
        db(Recovery(VarMount)),
        Wait(40),
        db(Acknowledge),
        db(Fault(VarMount, Critical)),
    ];
    assert_eq!(pages(true, &steps), 2);
}

#[test]
fn a_standing_warning_does_not_keep_an_outage_acknowledged_after_its_recovery() {
    let steps = [
        db(Fault(DataMount, Warning)),
        db(Fault(VarMount, Critical)),
        Wait(80),
        db(Acknowledge),
        db(Recovery(VarMount)),
        Wait(60),
        db(Fault(VarMount, Critical)),
    ];
    assert_eq!(pages(true, &steps), 2);
}

#[test]
fn a_relapse_after_a_lasting_improvement_pages_beside_another_critical_fault() {
    let steps = [
        db(Fault(DataMount, Critical)),
        db(Fault(VarMount, Critical)),
        Wait(30),
        db(Fault(VarMount, Warning)),
        Wait(430),
        db(Fault(VarMount, Critical)),
    ];
    assert_eq!(pages(true, &steps), 2);
}

#[test]
fn a_fault_that_flaps_beside_an_acknowledged_outage_stays_acknowledged() {
    let steps = [
        db(Fault(DataMount, Critical)),
        db(Fault(VarMount, Critical)),
        Wait(80),
        db(Acknowledge),
        db(Recovery(VarMount)),
        Wait(60),
        db(Fault(VarMount, Critical)),
    ];
    assert_eq!(pages(true, &steps), 1);
}

#[test]
fn a_healthy_parent_delays_a_page_by_at_most_one_tick() {
    let web = |event| Operation::On(Id(Name::Web, Team::Shop), event);
    let paged_at = |setup: &[Operation]| {
        let routes = Routes { paging: Paging::Everything, ..Routes::default() };
        let outage = [Wait(30), web(Outage(Symptom::ServerError)), Wait(110)];
        let operations = [setup, &outage].concat();
        let (transcript, _) =
            check("the example", History { routes, is_upgraded: true, operations });
        transcript.messages().map(|(at, _)| at).min().expect("the outage pages")
    };
    let with_parent = paged_at(&[web(DependOn(Id(Name::Api, Team::Shop)))]);
    assert!(with_parent <= paged_at(&[]) + TICK, "paged at {with_parent} s");
}

/// Checks a history, and returns who sends what about a resource to its pager.
fn story(about: Id, operations: &[Operation]) -> Vec<&'static str> {
    let operations = operations.to_vec();
    let history = History { routes: Routes::default(), is_upgraded: true, operations };
    let (transcript, _) = check("the example", history);
    let mut story = Vec::new();
    for (_, message) in transcript.messages().filter(|(_, one)| one.inbox.deduplicates()) {
        for line in message.lines.iter().filter(|line| line.about == about) {
            story.push(match (message.is_from_survivor, line.is_firing) {
                (true, true) => "unconfirmed page",
                (true, false) => "unconfirmed end",
                (false, true) => "page",
                (false, false) => "end",
            });
        }
    }
    story
}

#[test]
fn an_outage_without_a_quorum_pages_and_stays_open_until_the_cluster_has_paged_it() {
    for name in [Name::Web, Name::Job] {
        let id = Id(name, Team::Shop);
        let outage = Operation::On(id, Fault(Response, Critical));
        let steps = [LoseQuorum, outage, Wait(100), Rejoin, Wait(100)];
        assert_eq!(story(id, &steps), ["unconfirmed page", "page", "unconfirmed end", "end"]);
    }
}

#[test]
fn a_job_that_fails_and_recovers_without_a_quorum_is_not_paged_again_by_its_replay() {
    let id = Id(Name::Job, Team::Shop);
    let steps = [
        LoseQuorum,
        Operation::On(id, Fault(Response, Critical)),
        Wait(100),
        Operation::On(id, Recovery(Response)),
        Wait(30),
        Rejoin,
        Wait(100),
    ];
    assert_eq!(story(id, &steps), ["unconfirmed page", "unconfirmed end"]);
}

#[test]
fn a_restore_pages_again_for_an_acknowledged_outage_but_not_for_one_that_is_over() {
    let api = |event| Operation::On(Id(Name::Api, Team::Shop), event);
    let web = |event| Operation::On(Id(Name::Web, Team::Shop), event);
    let steps = [
        api(Fault(Response, Critical)),
        web(Fault(Response, Critical)),
        Wait(100),
        api(Acknowledge),
        web(Acknowledge),
        BackUp,
        web(Recovery(Response)),
        Wait(100),
        Restore,
    ];
    assert_eq!(pages(true, &steps), 3);
}

#[test]
fn a_rollback_returns_an_adopted_and_removed_resource_to_its_team_and_to_the_api() {
    let id = Id(Name::Web, Team::Shop);
    let operations = vec![
        Operation::On(id, Fault(Response, Critical)),
        Wait(100),
        Configure(Layer::Applied, Edit::Declare(id, Team::Bank)),
        Wait(100),
        Configure(Layer::Files, Edit::Remove(id)),
        Wait(450),
        RollBack(2),
        Wait(110),
        // The shard accepts this only for a resource of the API.
        Operation::On(id, Event::Remove),
    ];
    let history = History { routes: Routes::default(), is_upgraded: true, operations };
    let (transcript, _) = check("the example", history);
    let mut paged: Vec<_> = transcript
        .messages()
        .filter(|(_, message)| message.inbox.deduplicates() && message.is_open)
        .map(|(_, message)| message.inbox)
        .collect();
    paged.dedup();
    assert_eq!(paged, [Team::Shop, Team::Bank, Team::Shop].map(|team| Inbox::Pager(team, 0)));
}

#[test]
fn a_team_is_paged_for_its_outage_whose_cause_has_moved_to_another_team() {
    let api = Id(Name::Api, Team::Shop);
    let web = Id(Name::Web, Team::Shop);
    let steps = [
        Operation::On(api, Fault(Response, Critical)),
        Wait(50),
        Operation::On(api, Event::HandOver(Team::Bank)),
        Operation::On(web, DependOn(api)),
        Operation::On(web, Outage(Symptom::TimedOut)),
        Wait(110),
    ];
    assert!(story(web, &steps).contains(&"page"));
}

#[test]
fn an_outage_without_results_moves_to_its_new_owner_and_stops_inhibiting_the_former() {
    let routes = Routes { inhibition: Inhibition::All, ..Routes::default() };
    let web = |event: Event| Operation::On(Id(Name::Web, Team::Shop), event);
    let operations = vec![
        web(Fault(Response, Critical)),
        Wait(40),
        web(Event::Blind),
        Wait(60),
        web(Event::HandOver(Team::Bank)),
        db(Fault(Raid, Warning)),
        Wait(200),
    ];
    let (transcript, _) = check("the example", History { routes, is_upgraded: true, operations });
    let has_heard = |inbox: Inbox, severity| {
        let messages = transcript.messages().filter(|(_, message)| message.inbox == inbox);
        let mut lines = messages.flat_map(|(_, message)| &message.lines);
        lines.any(|line| line.is_firing && line.severity == Some(severity))
    };
    assert!(has_heard(Inbox::Pager(Team::Bank, 0), Critical), "{transcript}");
    assert!(has_heard(Inbox::Chat(Team::Shop), Warning), "{transcript}");
}

#[test]
fn a_warning_on_a_critical_resource_notifies_its_chat_again_when_it_becomes_critical() {
    let routes = Routes { paging: Paging::Nothing, ..Routes::default() };
    // The order of the two groups depends on a digest of their start.
    for wait in (60..=200).step_by(20) {
        let operations = vec![
            db(Fault(VarMount, Critical)),
            Wait(wait),
            db(Fault(Raid, Warning)),
            Wait(40),
            db(Fault(Raid, Critical)),
            Wait(110),
        ];
        let (transcript, _) =
            check("the example", History { routes, is_upgraded: true, operations });
        let firing = transcript.messages().filter(|(_, one)| one.is_open);
        assert_eq!(firing.count(), 3, "{transcript}");
    }
}

#[test]
fn the_end_of_a_lesser_fault_does_not_call_a_resource_healthy_that_has_failed_again() {
    let operations = vec![
        db(Fault(VarMount, Critical)),
        Wait(60),
        db(Fault(DataMount, Warning)),
        Wait(40),
        db(Recovery(VarMount)),
        db(Recovery(DataMount)),
        Wait(60),
        db(Fault(Raid, Critical)),
        Wait(300),
    ];
    let history = History { routes: Routes::default(), is_upgraded: true, operations };
    let (transcript, _) = check("the example", history);
    assert!(transcript.to_string().contains("the WARNING of db recovered: disk"), "{transcript}");
}

#[test]
fn a_fault_that_was_critical_long_ago_pages_when_it_is_critical_right_after_a_recovery() {
    let steps = [
        db(Fault(PodMount, Critical)),
        Wait(10),
        db(Fault(PodMount, Warning)),
        db(Fault(Raid, Critical)),
        Wait(420),
        db(Recovery(Raid)),
        db(Recovery(PodMount)),
        Wait(20),
        db(Fault(PodMount, Critical)),
    ];
    assert_eq!(pages_with(Routes::default(), true, &steps), 2);
}

#[test]
fn a_worse_fault_gets_a_new_key_after_an_acknowledged_page_whose_responses_were_lost() {
    let steps = [
        Operation::ReceiversFail(Team::Shop, Loss::ResponseLost, 200),
        db(Fault(DataMount, Critical)),
        Wait(30),
        db(Fault(DataMount, Warning)),
        Wait(430),
        db(Acknowledge),
        db(Fault(DataMount, Critical)),
    ];
    assert_eq!(pages_with(Routes::default(), true, &steps), 2);
}

#[test]
fn an_alert_that_becomes_critical_while_it_is_silenced_inhibits_no_warning() {
    let api = |event| Operation::On(Id(Name::Api, Team::Shop), event);
    let operations = vec![
        api(Fault(Response, Warning)),
        Wait(30),
        api(Event::Silence(900)),
        api(Outage(Symptom::ServerError)),
        db(Fault(Raid, Warning)),
        Wait(110),
    ];
    let routes = Routes { inhibition: Inhibition::All, ..Routes::default() };
    let (transcript, _) = check("the example", History { routes, is_upgraded: true, operations });
    assert!(transcript.to_string().contains("db is WARNING"), "{transcript}");
}

#[test]
fn the_page_for_the_latest_warning_stays_open_when_the_critical_fault_recovers() {
    let steps = [
        Wait(10),
        db(Fault(VarMount, Critical)),
        Wait(20),
        db(Fault(Unit, Warning)),
        Wait(30),
        db(Fault(PodMount, Warning)),
        Wait(10),
        db(Recovery(VarMount)),
        Wait(400),
    ];
    let routes = Routes { paging: Paging::Everything, group_by: Some("..."), ..Routes::default() };
    assert_eq!(pages_with(routes, true, &steps), 3);
}

#[test]
fn a_dependent_that_improves_to_a_warning_is_not_inhibited_by_its_own_alert() {
    let parent = Id(Name::Db, Team::Lab);
    let web = |event| Operation::On(Id(Name::Web, Team::Bank), event);
    let operations = vec![
        web(Outage(Symptom::Intermittent)),
        Operation::On(parent, Fault(Unit, Critical)),
        Wait(20),
        web(DependOn(parent)),
        Wait(130),
        web(Fault(Response, Warning)),
        Wait(110),
    ];
    let inhibition = Inhibition::SameResource;
    let routes = Routes { group_by: Some("severity"), inhibition, ..Routes::default() };
    let (transcript, _) = check("the example", History { routes, is_upgraded: true, operations });
    let escalated =
        transcript.messages().filter(|(_, one)| one.inbox == Inbox::Manager(Team::Bank));
    assert_eq!(escalated.filter(|(_, one)| one.is_open).count(), 1, "{transcript}");
}

#[test]
fn a_chat_that_has_an_outage_twice_hears_of_its_return_after_the_first_recovery() {
    let id = Id(Name::Db, Team::Bank);
    let by_severity = Routes { group_by: Some("severity"), ..Routes::default() };
    let without_pager =
        Routes { paging: Paging::Nothing, account: 1, is_renamed: true, ..by_severity };
    let operations = vec![
        Operation::On(id, Fault(VarMount, Warning)),
        Wait(30),
        Configure(Layer::Applied, Edit::Routes(by_severity)),
        Configure(Layer::Files, Edit::Declare(id, Team::Lab)),
        Wait(270),
        Configure(Layer::Applied, Edit::Routes(without_pager)),
        RollBack(3),
        Wait(20),
        Operation::On(id, Recovery(VarMount)),
        Wait(20),
        Operation::On(id, Fault(VarMount, Warning)),
        Wait(110),
    ];
    let routes = Routes { group_by: Some("..."), account: 1, is_shared: true, ..Routes::default() };
    let (transcript, _) = check("the example", History { routes, is_upgraded: true, operations });
    let first: Vec<_> = transcript.messages().map(|(_, one)| one.is_open).take(4).collect();
    assert_eq!(first, [true, true, false, true], "{transcript}");
}

#[test]
fn a_node_that_is_cut_off_as_an_intermittent_outage_ends_escalates_nothing() {
    let web = |event| Operation::On(Id(Name::Web, Team::Shop), event);
    let operations = vec![
        web(Outage(Symptom::Intermittent)),
        Wait(100),
        Operation::Node(0, NodeState::CutOff),
        web(Recovery(Response)),
        Wait(400),
    ];
    let history = History { routes: Routes::default(), is_upgraded: true, operations };
    let (transcript, _) = check("the example", history);
    let open = transcript.messages().filter(|(_, one)| one.is_open).map(|(_, one)| one.inbox);
    assert_eq!(Vec::from_iter(open), [Inbox::Pager(Team::Shop, 0)], "{transcript}");
}

#[test]
fn a_pager_that_is_replaced_after_many_lost_responses_is_sent_the_recovery() {
    let operations = vec![
        Operation::ReceiversFail(Team::Shop, Loss::ResponseLost, 500),
        db(Fault(Unit, Critical)),
        Wait(490),
        Operation::Reload(Routes { account: 1, ..Routes::default() }),
    ];
    let history = History { routes: Routes::default(), is_upgraded: true, operations };
    let (transcript, _) = check("the example", history);
    let former = transcript.messages().filter(|(_, one)| one.inbox == Inbox::Pager(Team::Shop, 0));
    assert_eq!(former.last().map(|(_, one)| one.is_open), Some(false), "{transcript}");
}
