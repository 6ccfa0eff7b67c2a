//! KPI targets, and canary releases of IVR flows.

mod checks;
