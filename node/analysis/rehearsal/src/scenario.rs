//! Builds scenarios from the options. Each consists of a site, a shift plan and a set of failures; the first is the
//! baseline.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use jiff::civil::{Date, date};
use jiff::tz::TimeZone;
use strowger_formats::table::{Error, Options, Source, Table};
use strowger_model::ids::AgentId;
use strowger_planning::shifts::{self, Shift};
use strowger_platform::operator_error::{OperatorError, code};

use crate::agent_states::{self, WorkPeriod};
use crate::failure::{Component, Failure};
use crate::recorded_call::RecordedCall;
use crate::routes::Routes;
use crate::site::{ModelSite, UNLIMITED_TRUNK};
use crate::time::{Clock, MINUTE};
use crate::traffic::Traffic;
use crate::{RehearseOptions, input};

/// The start date when neither calls nor shifts have one: a Monday, fixed for reproducibility.
const DEFAULT_DAY: Date = date(2027, 2, 1);
const CHAOS_MS: u64 = 30 * MINUTE;
/// By default, small inputs get more runs, up to about this many calls in total.
const DEFAULT_CALLS: usize = 16_000;
/// Minimum default runs for a usable confidence interval.
const RUNS_MIN: usize = 6;
/// Minimum samples for any confidence interval. With two, it would be 12.7 standard errors wide on each side.
const SAMPLES_MIN: usize = 3;

pub struct Rehearsal<'o> {
    pub options: &'o RehearseOptions,
    pub clock: Clock,
    pub traffic: Traffic,
    pub scenarios: Vec<Scenario>,
    pub runs: usize,
    /// The fraction of planned working time that is lost.
    pub shrinkage: f64,
    /// The starts of the report's intervals.
    pub intervals: Vec<u64>,
    pub warnings: Vec<String>,
    /// In a preview, the details of each call; otherwise empty.
    pub recorded: Vec<RecordedCall>,
    /// Called before each arrival. If it returns false, the run is abandoned.
    pub on_arrival: &'o (dyn Fn() -> bool + Sync),
}

pub struct Scenario {
    pub centre: Arc<Centre>,
    pub failures: Vec<Failure>,
}

/// A site with its staff.
pub struct Centre {
    pub name: String,
    pub model: ModelSite,
    pub routes: Routes,
    /// When agents sign in and out.
    pub work: Vec<(AgentId, u64, u64)>,
    /// True if `work` comes from recorded agent states, in which case shrinkage is not applied.
    pub is_recorded: bool,
}

/// A shift plan, or recorded agent states.
struct ShiftPlan<'p> {
    file: &'p Path,
    periods: Vec<WorkPeriod>,
    first_day: Option<Date>,
    is_recorded: bool,
    notes: Vec<String>,
}

impl<'o> Rehearsal<'o> {
    pub fn read(options: &'o RehearseOptions) -> Result<Self, OperatorError> {
        let (other_plans, other_sites): (Vec<&PathBuf>, Vec<&PathBuf>) =
            options.compare.iter().partition(|file| is_table(file));
        if other_plans.len() > 1 || other_sites.len() > 1 {
            return Err(OperatorError::new(
                code::USAGE,
                "too many files for --compare",
                "give at most one site file and one shift plan",
            ));
        }
        let model = ModelSite::read(&options.site, options.nodes)?;
        let clock = Clock(TimeZone::get(&model.site.timezone).unwrap_or(TimeZone::UTC));
        let table_options = input::table_options(options, &model.site);
        let plan = match (&options.shifts, &options.agent_states) {
            (Some(file), _) => Some(ShiftPlan::read(file, &table_options, &clock, &model)?),
            (None, Some(file)) => Some(ShiftPlan::recorded(file, &table_options, &clock)?),
            (None, None) => None,
        };
        let other_plan =
            other_plans.first().map(|file| ShiftPlan::read(file, &table_options, &clock, &model)).transpose()?;
        let first_shift = plan.iter().chain(&other_plan).filter_map(|plan| plan.first_day).min();
        let day = options.date.or(first_shift).unwrap_or(DEFAULT_DAY);
        let traffic = Traffic::read(options, table_options, &clock, day)
            .map_err(|error| input::input_error(&options.calls, error))?;
        let mut rehearsal = Self {
            options,
            shrinkage: options.shrinkage.unwrap_or(0.0),
            runs: options.runs.map_or((DEFAULT_CALLS / traffic.calls).clamp(RUNS_MIN, 20), usize::from),
            intervals: clock.intervals(traffic.start, traffic.end),
            warnings: traffic.notes.iter().map(|note| format!("{}: {note}", options.calls.display())).collect(),
            clock,
            traffic,
            scenarios: Vec::new(),
            recorded: Vec::new(),
            on_arrival: &|| true,
        };
        rehearsal.add_centre(&options.site, model, plan.as_ref())?;
        if !options.compare.is_empty() {
            let file = other_sites.first().copied().unwrap_or(&options.site);
            rehearsal.add_centre(file, ModelSite::read(file, options.nodes)?, other_plan.as_ref().or(plan.as_ref()))?;
        }
        rehearsal.add_failures()?;
        options.workload.check(&rehearsal.scenarios)?;
        for warning in options.workload.file_warnings(&rehearsal.traffic) {
            rehearsal.warn(&options.calls, &warning);
        }
        Ok(rehearsal)
    }

    /// True if breaks are drawn at random in some scenario.
    pub fn has_shrinkage(&self) -> bool {
        self.shrinkage > 0.0 && self.scenarios.iter().any(|scenario| !scenario.centre.is_recorded)
    }

    /// Raises `--runs` if it is too low for a confidence interval. An exact replay does not count as a sample.
    pub fn ensure_min_runs(&mut self) {
        let has_exact_replay = !self.traffic.is_forecast() && !self.has_shrinkage();
        let needed = SAMPLES_MIN + usize::from(has_exact_replay);
        if self.runs < needed {
            self.warnings
                .push(format!("--runs {} is raised to {needed}, the minimum for a confidence interval", self.runs));
            self.runs = needed;
        }
    }

    fn warn(&mut self, file: &Path, what: &str) {
        let warning = format!("{}: {what}", file.display());
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    fn add_centre(
        &mut self,
        file: &Path,
        mut model: ModelSite,
        plan: Option<&ShiftPlan<'_>>,
    ) -> Result<(), OperatorError> {
        let name = file.display().to_string();
        let routes = Routes::new(&mut model.site, &self.traffic.list.profiles, self.options)
            .map_err(|error| error.at(name.as_str()))?;
        let idle = self.options.workload.site_warnings(&model.site, &self.traffic);
        for warning in routes.warnings.iter().chain(&idle).chain(&model.unmodelled) {
            self.warn(file, warning);
        }
        let mut callbacks = model.site.queues.values().filter_map(|queue| queue.treatment.callback.as_ref());
        if self.options.callback_percent == 0 && callbacks.any(|callback| !callback.messages_only) {
            self.warn(file, "no caller accepts a callback without --callback-percent");
        }
        let is_recorded = plan.is_some_and(|plan| plan.is_recorded);
        let staffing = if is_recorded { "agent states" } else { "shifts" };
        let (name, work) = match plan {
            Some(plan) => {
                (format!("{name}, {staffing} from {}", plan.file.display()), self.work_periods(plan, file, &model)?)
            }
            None => (
                format!("{name}, all agents ({}) working throughout", model.site.agents.len()),
                model.site.agents.keys().map(|agent| (agent.clone(), 0, u64::MAX)).collect(),
            ),
        };
        self.scenarios.push(Scenario {
            centre: Arc::new(Centre { name, model, routes, work, is_recorded }),
            failures: Vec::new(),
        });
        Ok(())
    }

    fn work_periods(
        &mut self,
        plan: &ShiftPlan<'_>,
        site_file: &Path,
        model: &ModelSite,
    ) -> Result<Vec<(AgentId, u64, u64)>, OperatorError> {
        let mut work: Vec<(AgentId, u64, u64)> = Vec::new();
        let mut unknown = BTreeSet::new();
        let mut periods = Vec::new();
        for (name, from, to) in &plan.periods {
            let Some(agent) = model.agent(name) else {
                unknown.insert(name.as_str());
                continue;
            };
            periods.push((agent, *from, *to));
        }
        periods.sort_unstable();
        for (agent, from, to) in periods {
            match work.last_mut() {
                Some(last) if last.0 == *agent && (last.1..=last.2).contains(&from) => last.2 = last.2.max(to),
                _ if to > from.max(self.traffic.start) => work.push((agent.clone(), from, to)),
                _ => {}
            }
        }
        if !work.iter().any(|(_, from, _)| *from < self.traffic.end) {
            let [from, to] = [self.traffic.start, self.traffic.end].map(|at| self.clock.format(at));
            let what = format!("no agent of {} has a shift between {from} and {to}", site_file.display());
            return Err(input::input_error(
                plan.file,
                Error::new(what, "check the agent ids, or move the calls with --date"),
            ));
        }
        if !unknown.is_empty() {
            self.warn(
                plan.file,
                &format!(
                    "agents that are unknown or ambiguous in {} take no calls: {}",
                    site_file.display(),
                    input::list(unknown)
                ),
            );
        }
        for note in &plan.notes {
            self.warn(plan.file, note);
        }
        Ok(work)
    }

    fn add_failures(&mut self) -> Result<(), OperatorError> {
        let centres: Vec<Arc<Centre>> = self.scenarios.iter().map(|scenario| Arc::clone(&scenario.centre)).collect();
        let mut known = components(&centres, self.options.nodes);
        known.extend((1..=self.options.nodes).flat_map(|node| [Component::Partition(node), Component::SlowDisk(node)]));
        let failures = self.options.fail.iter().map(|text| Failure::parse(text, &known, &self.traffic, &self.clock));
        let failures = failures.collect::<Result<Vec<_>, _>>()?;
        let peak = self.options.chaos.then(|| self.traffic.busy_hour_failure_time());
        for centre in centres {
            if !failures.is_empty() {
                self.scenarios.push(Scenario { centre: Arc::clone(&centre), failures: failures.clone() });
            }
            let Some(from) = peak else { continue };
            for component in components(std::slice::from_ref(&centre), self.options.nodes) {
                let failures = vec![Failure { component, from, until: Some(from + CHAOS_MS) }];
                self.scenarios.push(Scenario { centre: Arc::clone(&centre), failures });
            }
        }
        Ok(())
    }
}

impl<'p> ShiftPlan<'p> {
    fn read(file: &'p Path, table_options: &Options, clock: &Clock, model: &ModelSite) -> Result<Self, OperatorError> {
        let failed = |error: Error| input::input_error(file, error);
        let table =
            Table::open(&Source::open(file).map_err(failed)?, &shifts::schema(), table_options).map_err(failed)?;
        let shifts =
            shifts::read(&table, Some(&clock.0)).and_then(|entries| merge_aliases(entries, model)).map_err(failed)?;
        let periods = shifts.iter().filter(|shift| shift.activity.is_none()).map(|shift| {
            let [from, to] = [shift.start, shift.end].map(|time| clock.instant(time).unwrap_or(0));
            (shift.agent.clone(), from, to)
        });
        Ok(Self {
            file,
            periods: periods.collect(),
            first_day: shifts.iter().map(|shift| shift.day).min(),
            is_recorded: false,
            notes: input::table_notes(&table),
        })
    }

    fn recorded(file: &'p Path, table_options: &Options, clock: &Clock) -> Result<Self, OperatorError> {
        let mut notes = Vec::new();
        let periods = agent_states::read(file, table_options, clock, &mut notes)
            .map_err(|error| input::input_error(file, error))?;
        Ok(Self {
            file,
            first_day: periods.iter().map(|(_, from, _)| clock.local(*from).date()).min(),
            periods,
            is_recorded: true,
            notes,
        })
    }
}

/// Normalises each agent to one spelling, so that a break is subtracted from a shift that spells the name differently.
fn merge_aliases(mut entries: Vec<Shift>, model: &ModelSite) -> Result<Vec<Shift>, Error> {
    let mut spellings = BTreeMap::<String, String>::new();
    let mut is_renamed = false;
    for entry in &mut entries {
        let key = model.agent(&entry.agent).map_or_else(|| shifts::alias_key(&entry.agent), ToString::to_string);
        let first = spellings.entry(key).or_insert_with(|| entry.agent.clone());
        is_renamed |= *first != entry.agent;
        entry.agent.clone_from(first);
    }
    if is_renamed { shifts::arrange(entries) } else { Ok(entries) }
}

fn components(centres: &[Arc<Centre>], nodes: u8) -> Vec<Component> {
    let trunks: BTreeSet<_> = centres.iter().flat_map(|centre| centre.model.site.trunks.keys()).collect();
    let trunks = trunks.into_iter().filter(|name| name.as_str() != UNLIMITED_TRUNK).cloned();
    (1..=nodes).map(Component::Node).chain(trunks.map(Component::Trunk)).collect()
}

fn is_table(file: &Path) -> bool {
    let extension = file.extension().unwrap_or_default();
    ["csv", "tsv", "txt", "xlsx", "xls"].iter().any(|known| extension.eq_ignore_ascii_case(known))
}
