//! End-to-end tests of the analysis: forecasts, anomalies, causes, impact, recommendations and blind spots.

mod anomalies;
mod causes;
mod changes;
mod doctor;
mod forecasts;
mod impact;
mod planning;
mod recommend;
mod support;
mod thresholds;
