use model::{
    WallTime,
    cost::{Amounts, Consumer, Machine, MonthlyCharge, Requests},
};

use super::*;

fn day(number: i32) -> Day {
    "2026-03-01".parse::<Day>().unwrap().plus(number - 1)
}

/// Builds a sample of the machine `i-1` from each namespace's share in percent. Only `web` has an owner.
fn sample(percents: &[(&str, u64)]) -> Requests {
    let consumers = percents.iter().map(|&(namespace, _)| {
        let owner = (namespace == "web").then(|| ("team".to_owned(), "shop".to_owned()));
        Consumer { namespace: namespace.to_owned(), owners: owner.into_iter().collect() }
    });
    let shares = percents.iter().map(|(_, percent)| *percent).enumerate().collect();
    let machines = [("i-1".to_owned(), Machine { capacity: 100, shares })].into();
    Requests { consumers: consumers.collect(), machines, is_filtered: false }
}

/// Builds four days, of which only the first has samples.
fn month(samples: Vec<(&str, Requests)>) -> Month {
    let mut month = Month { first: day(1), last: day(4), clusters: BTreeMap::new() };
    for (cluster, sample) in samples {
        let records = month.clusters.entry(cluster.to_owned()).or_default();
        records.entry(day(1)).or_default().add_sample(sample, WallTime(0));
    }
    month
}

fn charge(machine: Option<&str>, number: i32, effective: f64) -> MonthlyCharge {
    MonthlyCharge {
        machine: machine.map(str::to_owned),
        owner: "platform".to_owned(),
        service: "=EC2, other".to_owned(),
        currency: "USD".to_owned(),
        days: [(day(number), Amounts { effective, billed: 2.0 * effective })].into(),
    }
}

fn amounts(month: &Month, price: f64) -> Vec<String> {
    let rows = month.split("aws", "team", &[charge(Some("i-1"), 1, price)]);
    rows.iter().map(|row| format!("{:?} {}", row.kind, row.effective_cost)).collect()
}

#[test]
fn a_day_is_split_by_its_mean_requests_and_missing_days_are_stated() {
    let month = month(vec![
        ("prod", sample(&[("web", 20)])),
        ("prod", sample(&[("batch", 50), ("web", 40)])),
    ]);
    let charges =
        vec![charge(Some("i-1"), 1, 10.0), charge(Some("i-1"), 2, 7.0), charge(None, 4, -1.5)];
    let bill = CostReport { charges, ..CostReport::default() };
    let gaps = month.gaps_of_clusters(&[&bill]).into_iter().map(|(_, gap)| gap);
    let statement = Statement {
        month: "2026-03".to_owned(),
        rows: month.split("aws", "team", &bill.charges),
        notes: gaps.chain(month.gap_of_bill(&bill)).collect(),
    };
    let expected = [
        "2026-03,aws,namespace,platform,prod,batch,,USD,2.50,5.00,",
        "2026-03,aws,namespace,shop,prod,web,,USD,3.00,6.00,",
        "2026-03,aws,idle,platform,prod,,,USD,4.50,9.00,",
        "2026-03,aws,unallocated,platform,prod,,,USD,7.00,14.00,",
        "2026-03,aws,other,platform,,,\"'=EC2, other\",USD,-1.50,-3.00,",
        "2026-03,,note,,,,,,0.00,0.00,\"no requests were recorded on 2026-03-02 to 2026-03-04, so that cost is not split\"",
        "2026-03,,note,,,,,,0.00,0.00,\"some hours are missing on 2026-03-01; the others stand for the whole day\"",
        "2026-03,,note,,,,,,0.00,0.00,no charges on 2026-03-03",
    ];
    assert_eq!(csv(&statement).lines().skip(1).collect::<Vec<_>>(), expected);
    assert_eq!(month.gaps_of_clusters(&[])[2].1, "no bill has charges for 1 of its 1 machines");
}

#[test]
fn the_rows_of_each_currency_add_up_to_the_cent() {
    let month = month(vec![("prod", sample(&[("a", 33), ("b", 33), ("c", 17), ("d", 1)]))]);
    for tenths_of_cents in -2_000..2_000 {
        let dollars = charge(Some("i-1"), 1, f64::from(tenths_of_cents) / 1e3);
        let euros = MonthlyCharge { currency: "EUR".to_owned(), ..charge(None, 1, 0.004) };
        let rows = month.split("aws", "team", &[dollars, euros]);
        let cents = |row: &StatementRow| (row.effective_cost * 100.0).round();
        let sum: f64 = rows.iter().filter(|row| row.currency == "USD").map(cents).sum();
        assert_eq!(sum, (f64::from(tenths_of_cents) / 10.0).round(), "{tenths_of_cents}");
    }
}

#[test]
fn a_namespace_without_requests_is_named() {
    let month = month(vec![("prod", sample(&[("a", 100), ("b", 0)]))]);
    let rows = month.split("aws", "team", &[charge(Some("i-1"), 1, 8.0)]);
    assert!(free_namespaces(&rows).unwrap().starts_with("pods in prod/b cost nothing"));
    assert_eq!(free_namespaces(&rows[..1]), None);
}

#[test]
fn an_overcommitted_node_costs_no_more_than_its_price() {
    let month = month(vec![("prod", sample(&[("a", 150), ("b", 50)]))]);
    assert_eq!(amounts(&month, 8.0), ["Namespace 6", "Namespace 2", "Idle 0"]);
}

#[test]
fn sources_with_filters_count_each_namespace_once_and_call_nothing_idle() {
    let month = month(vec![
        ("one", Requests { is_filtered: true, ..sample(&[("a", 10)]) }),
        ("two", Requests { is_filtered: true, ..sample(&[("a", 10), ("b", 20)]) }),
    ]);
    assert_eq!(amounts(&month, 10.0), ["Namespace 1", "Namespace 2", "Unallocated 7"]);
}

#[test]
fn the_daily_cost_of_a_cluster_is_that_of_its_machines_on_a_complete_day() {
    let month = month(vec![("prod", sample(&[("a", 10)]))]);
    let charges =
        vec![charge(Some("i-1"), 1, 10.0), charge(Some("i-2"), 1, 7.0), charge(None, 1, 5.0)];
    let mut bill = CostReport { charges, last_day: Some(day(1)), ..CostReport::default() };
    assert!(month.daily_costs(&[&bill]).is_empty());
    bill.last_day = Some(day(2));
    assert_eq!(month.daily_costs(&[&bill])["prod"]["USD"], 10.0);
}
