//! Splits the plugin calls of a phase, such as `render`, into batches (jobs), and runs the jobs on several threads. Jobs reuse the plugin
//! sessions of earlier jobs.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use chain_plugin_sdk::descriptor::Phase;

use super::{CallOrder, PipelineError, RenderedPart, Run};
use crate::resolve::ResolvedService;
use chain_operate::inheritance::unused;
use chain_operate::run_state::ServiceView;
use chain_operate::view::{kind_for, topology_for};
use chain_runtime::{Entropy, Sandbox, Session, address_space};

/// The calls to one service in one phase, for a subset of the subjects.
pub(super) struct Job {
    phase: Phase,
    service: usize,
    subjects: Vec<usize>,
}

/// The minimum number of subjects in a job. Each parallel job needs its own plugin session. For a smaller job, opening the session would
/// take more time than the parallelism saves.
const MIN_SUBJECTS: usize = 2;

/// The total memory limit for idle plugin sessions. This memory is not counted against the render budget, because the number of sessions
/// depends on the number of threads.
const MAX_IDLE_BYTES: usize = 512 << 20;

impl Run<'_> {
    /// Splits a service's plugin calls for one phase into jobs that can run in parallel. `wanted` filters the subjects by their index.
    pub(super) fn jobs(
        &self,
        phase: Phase,
        service: usize,
        wanted: impl Fn(&usize) -> bool,
    ) -> Vec<Job> {
        let Some(called) = self
            .services
            .get(service)
            .filter(|called| !called.plugin.is_placeholder())
            .filter(|called| !unused(called, self.services).phases.contains(&phase))
        else {
            return Vec::new();
        };
        let Some(kinds) = called.plugin.descriptor.on.get(&phase) else {
            return Vec::new();
        };
        let is_listed = |kind: &str| kinds.iter().any(|listed| listed == kind);
        let mut subjects: Vec<usize> = self
            .topology
            .subjects
            .iter()
            .enumerate()
            .filter(|(_, subject)| {
                !subject.foreign && kind_for(called, subject).is_some_and(is_listed)
            })
            .map(|(index, _)| index)
            .filter(wanted)
            .collect();
        self.run_inputs.call_order.shuffle(&mut subjects);
        if subjects.is_empty() {
            return Vec::new();
        }
        let count = (subjects.len() / MIN_SUBJECTS).clamp(1, self.run_inputs.threads.max(1));
        let size = subjects.len().div_ceil(count).max(1);
        subjects
            .chunks(size)
            .map(|chunk| Job {
                phase,
                service,
                subjects: chunk.to_vec(),
            })
            .collect()
    }

    /// Runs all jobs on the run's threads. After the first error, starts no more jobs and returns that error.
    pub(super) fn run_jobs(&self, mut jobs: Vec<Job>) -> Result<Vec<RenderedPart>, PipelineError> {
        self.run_inputs.call_order.shuffle(&mut jobs);
        let threads = self.run_inputs.threads.clamp(1, jobs.len().max(1));
        let threads = threads.min(address_space::max_parallel_sandboxes().unwrap_or(threads));
        let (next, parts) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
        let failure: Mutex<Option<(usize, PipelineError)>> = Mutex::new(None);
        let work = || loop {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(job) = jobs.get(index) else { return };
            match self.run_job(job) {
                Ok(done) => parts
                    .lock()
                    .unwrap_or_else(PoisonError::into_inner)
                    .extend(done),
                Err(fault) => {
                    next.store(jobs.len(), Ordering::Relaxed);
                    let mut first = failure.lock().unwrap_or_else(PoisonError::into_inner);
                    if first.as_ref().is_none_or(|(earlier, _)| index < *earlier) {
                        *first = Some((index, fault));
                    }
                }
            }
        };
        chain_process::parallel::on_threads(threads, &work);
        match failure.into_inner().unwrap_or_else(PoisonError::into_inner) {
            Some((_, fault)) => Err(fault),
            None => Ok(parts.into_inner().unwrap_or_else(PoisonError::into_inner)),
        }
    }

    fn run_job(&self, job: &Job) -> Result<Vec<RenderedPart>, PipelineError> {
        let Some(service) = self.services.get(job.service) else {
            return Ok(Vec::new());
        };
        let mut parts = Vec::new();
        let mut open: Option<(&ResolvedService, Arc<ServiceView>, Session)> = None;
        // The service settings that the last `provision` call sent to the open session. A call with the same settings can omit cached
        // secrets.
        let mut provisioned: Option<&ResolvedService> = None;
        for index in &job.subjects {
            let Some(subject) = self.topology.subjects.get(*index) else {
                continue;
            };
            let service = self.service_for(service, subject, job.phase);
            if job.phase == Phase::Configure && self.reuse_configured(service, subject)? {
                continue;
            }
            // Open a new session if the current session belongs to a different plugin. This happens when a node overrides the role's
            // plugin.
            let alone = self.run_inputs.call_order == CallOrder::OneSessionPerCall;
            if open
                .as_ref()
                .is_none_or(|(other, ..)| alone || other.plugin.digest != service.plugin.digest)
            {
                if let Some((service, _, session)) = open.take() {
                    self.return_session(service, session);
                }
                let (view, session) = self.open(service, job.phase)?;
                open = Some((service, view, session));
                provisioned = None;
            }
            let Some((_, view, session)) = &mut open else {
                continue;
            };
            view.about(&subject.id);
            let call = if provisioned.is_some_and(|last| std::ptr::eq(last, service)) {
                self.repeated_provision(service, subject)
            } else {
                self.call(service, subject, job.phase)
            };
            match job.phase {
                Phase::Provision => {
                    self.replace_keys(service, subject, view, session)?;
                    let stream = Entropy::stream(
                        &self.run_inputs.seed,
                        service.plugin.name(),
                        &service.instance,
                        &subject.id,
                    );
                    view.set_overlay(self.renewal_secrets(service, subject, &call.renew));
                    let given = session.provision(&call, stream)?;
                    let given = self
                        .budget
                        .hold(service.plugin.name(), &subject.id, given)?;
                    provisioned = Some(service);
                    self.store_provisioned(service, subject, given)?;
                }
                Phase::Configure => {
                    let given = self.budget.hold(
                        service.plugin.name(),
                        &subject.id,
                        session.configure(&call)?,
                    )?;
                    self.configure(service, subject, given)?;
                }
                _ => {
                    let rendered = self.budget.hold(
                        service.plugin.name(),
                        &subject.id,
                        session.render(&call)?,
                    )?;
                    self.note(service, rendered.notes.clone());
                    parts.push(RenderedPart {
                        service: job.service,
                        subject: subject.id.clone(),
                        rendered,
                    });
                }
            }
        }
        if let Some((service, _, session)) = open {
            self.return_session(service, session);
        }
        Ok(parts)
    }

    /// Opens a plugin session for `service`, or reuses an idle session. The session can read only the data that is allowed in `phase`.
    fn open(
        &self,
        service: &ResolvedService,
        phase: Phase,
    ) -> Result<(Arc<ServiceView>, Session), PipelineError> {
        let view = Arc::new(ServiceView::new(
            Arc::clone(&self.run_state),
            service,
            phase,
            &self.run_inputs.consents,
        ));
        let idle = self
            .sessions
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get_mut(&session_key(service))
            .and_then(Vec::pop);
        if let Some(mut session) = idle {
            session.set_view(Arc::clone(&view) as _);
            return Ok((view, session));
        }
        let topology = topology_for(service, &self.topology, self.connect.get(&service.instance));
        let sandbox = Sandbox::new(self.runtime, &service.plugin, Arc::clone(&view) as _)?;
        let session = sandbox.open(&topology)?;
        Ok((view, session))
    }

    /// Keeps a session open for the next job of its service, unless memory or address space is short.
    fn return_session(&self, service: &ResolvedService, session: Session) {
        let is_limited = address_space::max_parallel_sandboxes().is_some();
        if is_limited || self.run_inputs.call_order == CallOrder::OneSessionPerCall {
            return;
        }
        let mut idle = self.sessions.lock().unwrap_or_else(PoisonError::into_inner);
        let sessions = idle.values().flatten().chain([&session]);
        if sessions.map(Session::memory_bytes).sum::<usize>() <= MAX_IDLE_BYTES {
            idle.entry(session_key(service)).or_default().push(session);
        }
    }
}

fn session_key(service: &ResolvedService) -> (String, String) {
    (service.key(), service.plugin.digest.clone())
}
