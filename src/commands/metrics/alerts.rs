//! Alerting rules: the plugins' alerts, and the generic alerts for every chain on Kubernetes.

use chain_plugin_sdk::metrics::Alert;
use serde_json::{Value, json};

use super::scraping::set;
use super::{OPERATOR, Scrape, Watched};
use chain_model::spec::schedule::{Schedule, Schedules, object_name};
use chain_render::manifest::yaml;

/// Returns the rules as a `PrometheusRule`, or as a `ConfigMap` that contains a rule file.
pub fn object(
    chain: &Watched<'_>,
    scrape: Scrape,
    home: &str,
    alerts: &[Alert],
    schedules: &Schedules,
) -> Value {
    let renewed = renewed_until(chain.name, home, schedules);
    let own = alerts.iter().map(|alert| {
        let query = chain.query(&alert.query).replace("$renewed", &renewed);
        rule(chain, alert, &query)
    });
    let usual = usual(chain);
    let usual = usual.iter().map(|alert| rule(chain, alert, &alert.query));
    let mut rules: Vec<Value> = own.chain(usual).collect();
    for (name, schedule) in schedules {
        for alert in of_schedule(chain.name, home, name, schedule) {
            let mut rule = rule(chain, &alert, &alert.query);
            chain_model::object::set(&mut rule, &["labels"], "schedule", json!(name));
            rules.push(rule);
        }
    }
    let groups = json!({"groups": [{"name": format!("chain-{}", chain.name), "rules": rules}]});
    let name = format!("{}-alerts", chain.name);
    match scrape {
        Scrape::Operator => {
            let mut object = chain.object(OPERATOR, "PrometheusRule", home, &name);
            set(&mut object, "spec", groups);
            object
        }
        Scrape::Annotations => {
            let mut object = chain.object("v1", "ConfigMap", home, &name);
            let file = format!("{name}.yaml");
            let text = yaml::value(&groups).unwrap_or_default();
            set(&mut object, "data", json!({file: text}));
            object
        }
    }
}

fn rule(chain: &Watched<'_>, alert: &Alert, query: &str) -> Value {
    let severity = if alert.can_wait {
        "warning"
    } else {
        "critical"
    };
    json!({
        "alert": alert.name,
        "expr": query,
        "for": format!("{}s", alert.seconds),
        "labels": {"severity": severity, "chain": chain.name},
        "annotations": {"summary": format!("{}: {}", chain.name, alert.summary)},
    })
}

/// Returns a query for the time until which all certificates are known to be valid. The query adds each renewal schedule's
/// `days_before` period to the time of its last successful run.
fn renewed_until(chain: &str, home: &str, schedules: &Schedules) -> String {
    let times = schedules.iter().filter_map(|(name, schedule)| {
        let (days, job) = (schedule.renew.as_ref()?.days_before, object_name(chain, name));
        Some(format!(
            "max(kube_cronjob_status_last_successful_time{{namespace=\"{home}\",cronjob=\"{job}\"}}) + {days} * 86400 or "
        ))
    });
    format!("({}vector(0))", times.collect::<String>())
}

/// Returns the alerts for a schedule, based on kube-state-metrics. The queries must allow for a `CronJob` that has never succeeded, which
/// has no metric for its last success.
fn of_schedule(chain: &str, home: &str, name: &str, schedule: &Schedule) -> [Alert; 2] {
    let selector = format!(
        "namespace=\"{home}\",cronjob=\"{}\"",
        object_name(chain, name)
    );
    let [started, succeeded, next, active, suspended] = [
        "status_last_schedule_time",
        "status_last_successful_time",
        "next_schedule_time",
        "status_active",
        "spec_suspend",
    ]
    .map(|metric| format!("max by (namespace, cronjob) (kube_cronjob_{metric}{{{selector}}})"));
    let incomplete = format!("({started} unless {started} <= {succeeded})");
    [
        Alert {
            name: "ChainScheduleFailed".to_owned(),
            query: format!("{incomplete} and {active} == 0 unless {suspended} == 1"),
            seconds: 300,
            summary: format!("the last run of schedule {name} failed"),
            can_wait: true,
        },
        Alert {
            name: "ChainScheduleOverdue".to_owned(),
            // A recent success resets the alert, even if the next run has already started.
            query: format!(
                "({incomplete} or {next} < time()) unless time() - {succeeded} < 300 unless {suspended} == 1"
            ),
            seconds: schedule
                .deadline_minutes
                .saturating_add(5)
                .saturating_mul(60),
            summary: format!("schedule {name} is overdue"),
            can_wait: false,
        },
    ]
}

/// Returns the generic alerts, which use metrics from kube-state-metrics and the kubelets.
fn usual(chain: &Watched<'_>) -> [Alert; 4] {
    let pod = chain.pod_matchers();
    let [set, deployment, budget, claim] = [
        "StatefulSet",
        "Deployment",
        "PodDisruptionBudget",
        "PersistentVolumeClaim",
    ]
    .map(|kind| chain.matchers(kind));
    let alert = |name: &str, query: String, seconds: u32, summary: &str, can_wait: bool| Alert {
        name: name.to_owned(),
        query,
        seconds,
        summary: summary.to_owned(),
        can_wait,
    };
    [
        alert(
            "ChainNodeDown",
            // A pod that is missing or not scheduled has no Ready condition.
            format!(
                "kube_statefulset_status_replicas_ready{{{set}}} < kube_statefulset_replicas \
                 or kube_deployment_status_replicas_available{{{deployment}}} < kube_deployment_spec_replicas"
            ),
            600,
            "{{ $labels.statefulset }}{{ $labels.deployment }} is not ready",
            true,
        ),
        alert(
            "ChainQuorumAtItsEdge",
            format!(
                "kube_poddisruptionbudget_status_pod_disruptions_allowed{{{budget}}} == 0 \
                 unless kube_poddisruptionbudget_status_expected_pods == 0"
            ),
            300,
            "the chain halts if one more voter goes down",
            false,
        ),
        alert(
            "ChainNodeRestarts",
            format!("increase(kube_pod_container_status_restarts_total{{{pod}}}[1h]) > 3"),
            0,
            "container {{ $labels.container }} of {{ $labels.pod }} keeps restarting",
            true,
        ),
        alert(
            "ChainVolumeFillsUp",
            format!(
                "kubelet_volume_stats_available_bytes{{{claim}}} / kubelet_volume_stats_capacity_bytes{{{claim}}} < 0.3 \
                 and predict_linear(kubelet_volume_stats_available_bytes{{{claim}}}[6h], 4 * 86400) < 0"
            ),
            3600,
            "volume {{ $labels.persistentvolumeclaim }} will be full within four days",
            true,
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::super::sample;
    use super::*;

    #[test]
    fn queries_are_about_this_chain_alone() {
        let own = Alert {
            name: "Low".to_owned(),
            query: "height{$chain} < 1".to_owned(),
            seconds: 60,
            ..Alert::default()
        };
        let object = object(
            &sample(),
            Scrape::Operator,
            "org1",
            &[own],
            &Schedules::new(),
        );
        let rules = object["spec"]["groups"][0]["rules"].as_array().unwrap();
        assert_eq!(rules.len(), 5);
        assert_eq!(
            rules[0]["expr"],
            "height{chain_dev_chain=\"demo\",namespace=~\"org1|org2\"} < 1"
        );
        assert_eq!(
            (&rules[0]["for"], &rules[0]["labels"]["severity"]),
            (&json!("60s"), &json!("critical"))
        );
    }

    #[test]
    #[ignore = "needs promtool: make test-integration"]
    fn needs_tools_the_rules_fire_only_for_problems_of_this_chain() {
        let nightly = json!({"cron": "@daily", "deadlineMinutes": 30, "renew": {"daysBefore": 1}});
        let schedules = serde_json::from_value(json!({"nightly": nightly})).unwrap();
        let expiry = Alert {
            name: "Expiry".to_owned(),
            query: "vector(87000 - time()) < 2592000 unless $renewed > 87000".to_owned(),
            ..Alert::default()
        };
        let rules = object(&sample(), Scrape::Operator, "org1", &[expiry], &schedules);
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(
            folder.path().join("rules.yaml"),
            yaml::value(&rules["spec"]).unwrap(),
        )
        .unwrap();
        std::fs::write(
            folder.path().join("test.yaml"),
            include_str!("alerts_test.yaml"),
        )
        .unwrap();
        assert_cmd::Command::new("promtool")
            .args(["test", "rules", "test.yaml"])
            .current_dir(&folder)
            .assert()
            .success();
    }

    #[test]
    fn without_the_operator_the_rules_are_a_file() {
        let object = object(
            &sample(),
            Scrape::Annotations,
            "org1",
            &[],
            &Schedules::new(),
        );
        let file = object["data"]["demo-alerts.yaml"].as_str().unwrap();
        let file: Value = serde_yaml::from_str(file).unwrap();
        assert_eq!(file["groups"][0]["rules"].as_array().unwrap().len(), 4);
    }
}
