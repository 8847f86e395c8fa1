//! Tests of the keys in acknowledgement links.

use super::*;
use crate::NAME;

fn first_notification(harness: &mut Harness) -> Notification {
    (0..20).find_map(|_| harness.tick().pop()).expect("the group's wait is 10 s")
}

#[test]
fn a_link_shows_only_the_alerts_that_were_sent() {
    let mut harness = Harness::new(json!({}));
    harness.silence("b", 9_000);
    harness.raise(&["a", "b"]);
    let sent = first_notification(&mut harness);
    let dispatcher = &harness.dispatcher;
    let linked = dispatcher.linked_group(&sent.group_id, &|key| key == sent.secret).unwrap();
    let names: Vec<_> = linked.sent.iter().map(|alert| alert.label(NAME)).collect();
    assert_eq!((linked.user, names, linked.unsent.len()), (None, vec!["a"], 1));
    assert!(dispatcher.linked_group(&sent.group_id, &|key| key.is_empty()).is_none());
}

#[test]
fn a_users_link_names_the_user_once_all_nodes_accept_it() {
    let mut harness = Harness::new(json!({}));
    harness.raise(&["a"]);
    first_notification(&mut harness);
    let dispatcher = &mut harness.dispatcher;
    let receiver = "user:ann (team=shop)";
    let group = dispatcher.groups.values_mut().next().unwrap();
    receiver.clone_into(&mut group.outlets.values_mut().next().unwrap().receiver);
    let group = group.clone();
    for (has_mixed_versions, user) in [(false, Some("ann")), (true, None)] {
        dispatcher.set_mixed_versions(has_mixed_versions);
        let given = dispatcher.link_key(&group, receiver);
        let linked = dispatcher.linked_group(&group.id, &|key| key == given).unwrap();
        assert_eq!((linked.user, linked.sent.len()), (user, 1));
    }
    dispatcher.set_mixed_versions(false);
    let of_another = dispatcher.link_key(&group, "user:bob");
    assert!(dispatcher.linked_group(&group.id, &|key| key == of_another).is_none());
}
