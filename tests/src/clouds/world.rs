//! Sample resources and billing exports of a small company in three clouds.

use std::collections::BTreeMap;

use anyhow::Result;
use model::{Millis, WallTime, cost::Day};
use reqwest::Method;
use serde_json::json;

use super::{
    Clouds,
    aws::Moto,
    azure::{health, row},
};

/// The AWS account ids.
pub const ACCOUNTS: [&str; 2] = ["111111111111", "222222222222"];
/// The Google Cloud project.
pub const PROJECT: &str = "shop-prod";
/// The Azure subscription.
pub const SUBSCRIPTION: &str = "5ab5c0de";
pub(super) const BUCKET: &str = "bills";
const HEADER: &str = "ChargePeriodStart,SubAccountId,ServiceName,ResourceId,Tags,BilledCost,EffectiveCost,BillingCurrency\n";
/// Number of days before today that the bills cover, in addition to today.
const DAYS: i32 = 9;

/// The resources created by [`Clouds::populate`].
#[derive(Debug, Clone)]
pub struct World {
    /// AWS ids by name: `web-1`, `web-2`, `batch-1` and `spare` in eu-west-1, `api-1` in us-east-1, and `test-1` in the
    /// second account.
    pub aws: BTreeMap<&'static str, String>,
}

impl World {
    /// Location of the AWS billing export.
    pub const AWS_BILL: &str = "s3://bills/focus";
    /// Location of the Azure billing export.
    pub const AZURE_BILL: &str = "https://shop.blob.core.windows.net/bills/focus";
    /// The number of resources in each cloud.
    pub const SIZES: [usize; 3] = [16, 6, 6];

    /// Returns the Bellwether resource id of an AWS instance.
    #[must_use]
    pub fn instance(&self, name: &str) -> String {
        format!("instance:{}:{}", ACCOUNTS[usize::from(name == "test-1")], self.aws[name])
    }
}

impl Clouds {
    /// Creates the sample resources.
    ///
    /// # Errors
    ///
    /// Fails if a cloud rejects a call.
    pub async fn populate(&self) -> Result<World> {
        self.fill_google().await?;
        self.fill_azure();
        let (home, mut aws) = (self.moto.within(ACCOUNTS[0], "eu-west-1"), BTreeMap::new());
        let (far, other) = (
            self.moto.within(ACCOUNTS[0], "us-east-1"),
            self.moto.within(ACCOUNTS[1], "eu-west-1"),
        );
        for (name, place, env) in [
            ("web-1", &home, "prod"),
            ("web-2", &home, "prod"),
            ("batch-1", &home, "prod"),
            ("api-1", &far, "prod"),
            ("test-1", &other, "test"),
        ] {
            aws.insert(name, place.run(1, name, env).await?.swap_remove(0));
        }
        aws.insert(
            "spare",
            home.make(
                ("ec2", "CreateVolume"),
                &[("AvailabilityZone", "eu-west-1a"), ("Size", "500")],
                "volumeId",
            )
            .await?,
        );
        create_load_balancer(&home, [&aws["web-1"], &aws["web-2"]]).await?;
        let database = [
            ("DBInstanceIdentifier", "orders"),
            ("Engine", "postgres"),
            ("DBInstanceClass", "db.m7g.large"),
            ("AllocatedStorage", "100"),
        ];
        home.call(("rds", "CreateDBInstance"), &database, "").await?;
        let launch = [
            ("LaunchConfigurationName", "workers"),
            ("ImageId", "ami-12c6146b"),
            ("InstanceType", "m7g.large"),
        ];
        home.call(("autoscaling", "CreateLaunchConfiguration"), &launch, "").await?;
        let group = [
            ("AutoScalingGroupName", "workers"),
            launch[0],
            ("MinSize", "0"),
            ("MaxSize", "4"),
            ("AvailabilityZones.member.1", "eu-west-1a"),
        ];
        home.call(("autoscaling", "CreateAutoScalingGroup"), &group, "").await?;
        let world = World { aws };
        write_cpu_metrics(&home, &world).await?;
        self.deliver_bill(&world, "first", 1.0).await?;
        Ok(world)
    }

    /// Writes a new AWS billing export with all amounts multiplied by `factor`. The daily cost is 4 USD for `shop`, 9
    /// for `data` and 1.5 without an owner.
    ///
    /// # Errors
    ///
    /// Fails if moto rejects the call.
    pub async fn deliver_bill(&self, world: &World, delivery: &str, factor: f64) -> Result<()> {
        let arn = |name: &str| {
            format!("arn:aws:ec2:eu-west-1:{}:instance/{}", ACCOUNTS[0], world.aws[name])
        };
        let charges = [
            (arn("web-1"), "shop", 2.0),
            (world.aws["web-2"].clone(), "shop", 2.0),
            (arn("batch-1"), "data", 9.0),
            (world.aws["spare"].clone(), "", 1.5),
        ];
        let text = bill(
            &charges.map(|(id, owner, cost)| (id, owner, cost * factor)),
            (ACCOUNTS[0], "Amazon EC2", "USD"),
        );
        let month = &Day::of(now()).to_string()[..7];
        self.moto
            .put(
                &format!(
                    "{BUCKET}/focus/bill/data/BILLING_PERIOD={month}/{delivery}/bill-00001.csv"
                ),
                text,
            )
            .await
    }

    async fn fill_google(&self) -> Result<()> {
        let post = async |path: String, body: serde_json::Value| {
            self.google
                .send(
                    Method::POST,
                    &path,
                    &[("content-type", "application/json")],
                    Some(body.to_string()),
                )
                .await?
                .success()
                .map(drop)
        };
        for (name, zone) in [
            ("search-1", "europe-west1-b"),
            ("search-2", "europe-west1-b"),
            ("cache-1", "us-east1-c"),
        ] {
            post(
                format!("/compute/v1/projects/{PROJECT}/zones/{zone}/instances"),
                json!({"name": name, "labels": {"env": "prod"}}),
            )
            .await?;
        }
        for name in ["index", "old-index"] {
            post(
                format!("/compute/v1/projects/{PROJECT}/zones/europe-west1-b/disks"),
                json!({"name": name}),
            )
            .await?;
        }
        post(
            format!("/sql/v1beta4/projects/{PROJECT}/instances"),
            json!({"name": "catalog", "region": "europe-west1"}),
        )
        .await
    }

    fn fill_azure(&self) {
        let running =
            json!({"extended": {"instanceView": {"powerState": {"code": "PowerState/running"}}}});
        let machines =
            ["erp-1", "erp-2"].map(|name| row("Microsoft.Compute/virtualMachines", name, &running));
        let others = [
            row("Microsoft.Compute/disks", "archive", &json!({"diskState": "Unattached"})),
            row("Microsoft.DBforPostgreSQL/flexibleServers", "ledger", &json!({"state": "Ready"})),
            row(
                "Microsoft.Network/loadBalancers",
                "front",
                &json!({"probes": [{}], "backendAddressPools": [{}]}),
            ),
        ];
        let id = |row: &serde_json::Value| row["id"].as_str().unwrap_or_default().to_owned();
        let charges = [(id(&machines[0]), "shop", 3.0), (id(&others[0]), "", 0.5)];
        *self.azure.bill.lock() =
            bill(&charges, (&format!("/subscriptions/{SUBSCRIPTION}"), "Virtual Machines", "EUR"));
        let available = machines
            .iter()
            .map(|machine| health(machine, &json!({"availabilityState": "Available"})));
        self.azure
            .rows
            .lock()
            .extend(available.collect::<Vec<_>>().into_iter().chain(machines).chain(others));
    }
}

async fn create_load_balancer(home: &Moto, targets: [&str; 2]) -> Result<()> {
    const ELB: &str = "elasticloadbalancing";
    let subnets = home.call(("ec2", "DescribeSubnets"), &[], "subnetId").await?;
    let network = home.make(("ec2", "DescribeVpcs"), &[], "vpcId").await?;
    let made = [
        ("Name", "shop"),
        ("Subnets.member.1", &subnets[0]),
        ("Subnets.member.2", &subnets[1]),
        ("Tags.member.1.Key", "env"),
        ("Tags.member.1.Value", "prod"),
    ];
    let balancer = home.make((ELB, "CreateLoadBalancer"), &made, "LoadBalancerArn").await?;
    let pool = home
        .make(
            (ELB, "CreateTargetGroup"),
            &[("Name", "web"), ("Protocol", "HTTP"), ("Port", "80"), ("VpcId", &network)],
            "TargetGroupArn",
        )
        .await?;
    home.call(
        (ELB, "RegisterTargets"),
        &[
            ("TargetGroupArn", &pool),
            ("Targets.member.1.Id", targets[0]),
            ("Targets.member.2.Id", targets[1]),
        ],
        "",
    )
    .await?;
    let listener = [
        ("LoadBalancerArn", &*balancer),
        ("Protocol", "HTTP"),
        ("Port", "80"),
        ("DefaultActions.member.1.Type", "forward"),
        ("DefaultActions.member.1.TargetGroupArn", &pool),
    ];
    home.call((ELB, "CreateListener"), &listener, "").await.map(drop)
}

/// Writes CPU metrics for the last four days and the next hour: `web-1` is busy and `batch-1` idle.
async fn write_cpu_metrics(home: &Moto, world: &World) -> Result<()> {
    let (minutes, soon) = (Millis::from_secs(300), now().plus(Millis::from_secs(3_600)));
    let times = (0..24)
        .map(|n| soon.minus(minutes.times(n)))
        .chain((2..98).map(|n| soon.minus(minutes.times(12 * n))));
    let points = times.flat_map(|at| {
        [
            (&*world.aws["web-1"], "CPUUtilization", at, 62.0),
            (&*world.aws["batch-1"], "CPUUtilization", at, 1.5),
        ]
    });
    home.report("AWS/EC2", &points.collect::<Vec<_>>()).await
}

/// Renders a billing export with one row per charge and day. A charge is (resource, owner, amount).
fn bill(
    charges: &[(String, &str, f64)],
    (account, service, currency): (&str, &str, &str),
) -> String {
    let row = |day: Day, (resource, owner, cost): &(String, &str, f64)| {
        let tags = if owner.is_empty() {
            String::new()
        } else {
            format!("\"{{\"\"owner\"\":\"\"{owner}\"\"}}\"")
        };
        format!("{day}T00:00:00Z,{account},{service},{resource},{tags},{cost},{cost},{currency}\n")
    };
    let days = (-DAYS..=0).map(|back| Day::of(now()).plus(back));
    days.flat_map(|day| charges.iter().map(move |charge| row(day, charge)))
        .fold(HEADER.to_owned(), |text, row| text + &row)
}

fn now() -> WallTime {
    WallTime(jiff::Timestamp::now().as_millisecond())
}
