//! Examines a pool once, within a deadline, and converts the result for the API.

use std::time::Duration;

use asterism_api::{ApiError, Reason, v1};
use asterism_xapi::{PoolSurvey, XapiConfig};
use tokio::time::timeout;

use super::api_error;

/// The deadline of a whole survey.
const DEADLINE: Duration = Duration::from_secs(60);
/// The deadline for one address. An operator waits, and needs to know which address is silent.
const LOGIN: Duration = Duration::from_secs(20);

/// Examines a pool.
///
/// # Errors
/// Why there is nothing to see, or that it took too long.
pub async fn survey(config: &XapiConfig) -> Result<PoolSurvey, ApiError> {
    let mut config = config.clone();
    config.deadlines.login = LOGIN;
    match timeout(DEADLINE, asterism_xapi::survey(&config)).await {
        Ok(surveyed) => surveyed.map_err(|error| api_error(&error)),
        Err(_) => Err(ApiError::Pool {
            reason: Reason::XapiUnreachable,
            field: "access.addresses",
            problem: format!("the pool's XAPI did not return its records within {DEADLINE:?}"),
        }),
    }
}

pub fn survey_to_proto(survey: &PoolSurvey) -> v1::PoolSurvey {
    let hosts = survey.hosts.iter().map(|(name, host)| v1::SurveyedHost {
        name: name.to_string(),
        uuid: host.uuid.to_string(),
        address: host.address.map(|address| address.to_string()).unwrap_or_default(),
        version: host.version.clone(),
        backend: host.backend.clone(),
        is_master: host.is_master,
        is_enabled: host.is_enabled,
        is_live: host.is_live,
    });
    let networks = survey.networks.iter().map(|network| v1::SurveyedNetwork {
        bridge: network.bridge.clone(),
        label: network.label.clone(),
        mtu: network.mtu,
        hosts: network
            .hosts
            .iter()
            .map(|(host, address)| (host.to_string(), address.map(|ip| ip.to_string()).unwrap_or_default()))
            .collect(),
    });
    v1::PoolSurvey {
        uuid: survey.uuid.to_string(),
        label: survey.label.clone(),
        address: survey.address.to_string(),
        fingerprint: survey.certificate.map(|fingerprint| fingerprint.to_string()).unwrap_or_default(),
        hosts: hosts.collect(),
        networks: networks.collect(),
    }
}
