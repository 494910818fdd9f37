//! Exports traces to an `OpenTelemetry` collector, by OTLP over HTTP.
//!
//! Each reconcile is one trace. Its spans are the queries and commands to servers, and the requests to the API server. A dedicated
//! thread exports them from a bounded queue, so a slow or missing collector loses spans but never delays the operator. Spans carry
//! names, addresses, error messages and the operator's log events at level INFO or above, so none of those may contain a secret.

use std::{
    pin::Pin,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use http_body_util::{BodyExt as _, Full, Limited};
use hyper_util::{
    client::legacy::{Client, connect::HttpConnector},
    rt::TokioExecutor,
};
use opentelemetry::{KeyValue, trace::TracerProvider as _};
use opentelemetry_http::{Bytes, HttpClient, HttpError, Request, Response};
use opentelemetry_otlp::{
    ExporterBuildError, Protocol, SpanExporter, WithExportConfig as _, WithHttpConfig as _,
};
use opentelemetry_sdk::{Resource, trace::SdkTracerProvider};
use tokio::{runtime::Handle, time::timeout};
use tracing::{
    Instrument as _, Metadata, Span, Subscriber, info, level_filters::LevelFilter,
    subscriber::Interest, warn,
};
use tracing_subscriber::{Layer, filter::dynamic_filter_fn, layer::Context, registry::LookupSpan};

/// The operator's service name in traces.
const SERVICE: &str = "pipeline-operator";
/// The OTLP path for spans.
const PATH: &str = "/v1/traces";
/// How long the collector may take to accept spans.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);
/// The most bytes that are read of a collector's response.
const ANSWER_BYTES_MAX: usize = 65_536;
/// How long the process waits at shutdown for the collector to accept the last spans.
const FAREWELL_LIMIT: Duration = Duration::from_secs(1);

/// Why no traces can be sent with these settings.
#[derive(Debug, thiserror::Error)]
pub enum InvalidSettings {
    /// The endpoint is not an `http://` URL.
    #[error("traces cannot be sent to {endpoint:?}: write it as http://HOST:4318")]
    Endpoint {
        /// The configured value.
        endpoint: String,
    },
    /// An `OpenTelemetry` environment variable asks for something unsupported.
    #[error("traces cannot be sent as the environment wants it")]
    Environment {
        /// The exporter's error.
        source: ExporterBuildError,
    },
}

/// Exports spans, and flushes the remaining ones when it is dropped.
#[derive(Debug)]
pub struct Traces {
    provider: SdkTracerProvider,
}

impl Traces {
    /// Starts to export to the collector at `endpoint`, using `runtime`. `pod` identifies this process in the traces.
    ///
    /// # Errors
    /// If the settings are invalid. It does not check that the collector is reachable.
    pub fn start(endpoint: &str, pod: &str, runtime: &Handle) -> Result<Self, InvalidSettings> {
        if !endpoint.starts_with("http://") {
            let endpoint = endpoint.to_owned();
            return Err(InvalidSettings::Endpoint { endpoint });
        }
        let exporter = SpanExporter::builder()
            .with_http()
            .with_protocol(Protocol::HttpBinary)
            .with_endpoint(format!("{}{PATH}", endpoint.trim_end_matches('/')))
            .with_timeout(ANSWER_LIMIT)
            .with_http_client(Courier {
                client: Client::builder(TokioExecutor::new()).build_http(),
                runtime: runtime.clone(),
                delivers: AtomicBool::new(true),
            })
            .build()
            .map_err(|source| InvalidSettings::Environment { source })?;
        let resource = Resource::builder()
            .with_service_name(SERVICE)
            .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
            .with_attribute(KeyValue::new("k8s.pod.name", pod.to_owned()))
            .build();
        let provider = SdkTracerProvider::builder()
            .with_batch_exporter(exporter)
            .with_resource(resource)
            .build();
        Ok(Self { provider })
    }

    /// The `tracing` layer that exports spans.
    pub(crate) fn layer<S>(&self) -> impl Layer<S> + use<S>
    where
        S: Subscriber + for<'span> LookupSpan<'span>,
    {
        let filter = dynamic_filter_fn(|metadata, context: &Context<'_, S>| {
            is_ours(metadata) || (is_request(metadata) && context.lookup_current().is_some())
        });
        let filter = filter
            .with_max_level_hint(LevelFilter::DEBUG)
            .with_callsite_filter(|metadata| match metadata {
                ours if is_ours(ours) => Interest::always(),
                request if is_request(request) => Interest::sometimes(),
                _ => Interest::never(),
            });
        tracing_opentelemetry::layer()
            .with_tracer(self.provider.tracer(SERVICE))
            .with_location(false)
            .with_target(false)
            .with_threads(false)
            .with_tracked_inactivity(false)
            .with_filter(filter)
    }
}

impl Drop for Traces {
    fn drop(&mut self) {
        if let Err(error) = self.provider.shutdown_with_timeout(FAREWELL_LIMIT) {
            info!(%error, "lost the last spans");
        }
    }
}

/// Matches the operator's own spans, and its log events at level INFO or above.
fn is_ours(metadata: &Metadata<'_>) -> bool {
    let is_told = metadata.is_span() || *metadata.level() <= LevelFilter::INFO;
    is_told && metadata.target().starts_with("pipeline_operator") && !is_request(metadata)
}

/// Matches requests to the API server. Only those within a reconcile are exported, not watches or Lease renewals.
fn is_request(metadata: &Metadata<'_>) -> bool {
    metadata.is_span() && metadata.name() == "HTTP"
}

/// Runs `work` in a span, and marks the span as failed with `reason` if it returns an error. The span must declare the field
/// `otel.status_description`.
pub(crate) async fn within<T, E, Reason: AsRef<str>>(
    span: Span,
    work: impl Future<Output = Result<T, E>>,
    reason: impl FnOnce(&E) -> Reason,
) -> Result<T, E> {
    let done = work.instrument(span.clone()).await;
    if let Err(error) = &done {
        span.record("otel.status_description", reason(error).as_ref());
    }
    done
}

/// Sends spans to the collector on the operator's runtime, because the exporter's thread has none.
#[derive(Debug)]
struct Courier {
    client: Client<HttpConnector, Full<Bytes>>,
    runtime: Handle,
    delivers: AtomicBool,
}

impl Courier {
    /// Logs once when deliveries start to fail, and once when they recover.
    fn note(&self, answer: &Result<Response<Bytes>, HttpError>) {
        let trouble = match answer {
            Ok(answer) if answer.status().is_success() => None,
            Ok(answer) => Some(answer.status().to_string()),
            Err(error) => Some(error.to_string()),
        };
        if self.delivers.swap(trouble.is_none(), Ordering::Relaxed) == trouble.is_none() {
            return;
        }
        if let Some(error) = trouble {
            warn!(error, "could not deliver traces");
        } else {
            info!("delivered traces again");
        }
    }
}

async fn send(
    client: Client<HttpConnector, Full<Bytes>>,
    request: Request<Bytes>,
) -> Result<Response<Bytes>, HttpError> {
    let (head, body) = client.request(request.map(Full::new)).await?.into_parts();
    let body = Limited::new(body, ANSWER_BYTES_MAX).collect().await?;
    Ok(Response::from_parts(head, body.to_bytes()))
}

impl HttpClient for Courier {
    fn send_bytes<'courier, 'answer>(
        &'courier self,
        request: Request<Bytes>,
    ) -> Pin<Box<dyn Future<Output = Result<Response<Bytes>, HttpError>> + Send + 'answer>>
    where
        'courier: 'answer,
        Self: 'answer,
    {
        Box::pin(async move {
            let client = self.client.clone();
            let sent = async { timeout(ANSWER_LIMIT, send(client, request)).await };
            let sent = self.runtime.spawn(sent).await;
            let answer = sent.map_err(HttpError::from);
            let answer = answer.and_then(|in_time| in_time.unwrap_or_else(|late| Err(late.into())));
            self.note(&answer);
            answer
        })
    }
}

#[cfg(test)]
mod tests {
    use std::{net::TcpListener, time::Instant};

    use tracing::{debug_span, field::Empty, subscriber::with_default};
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;
    use crate::telemetry::collector::Collector;

    #[test]
    fn spans_arrive_with_their_parents_and_their_failures() {
        let collector = Collector::start();
        let traces = collector.traces();
        with_default(tracing_subscriber::registry().with(traces.layer()), || {
            let pass = debug_span!("pass", pipeline = "tea/oolong").entered();
            let step = debug_span!("step", otel.name = "Apply", otel.status_description = Empty);
            let work = async { Err::<(), _>("Refused") };
            let done = collector.block_on(within(step, work, |reason| *reason));
            assert_eq!(done, Err("Refused"));
            drop(pass);
        });
        drop(traces);
        let spans = collector.spans();
        let named = |name: &str| spans.iter().find(|span| span.name == name).unwrap();
        let (pass, step) = (named("pass"), named("Apply"));
        assert_eq!(step.parent_span_id, pass.span_id);
        assert_eq!(step.status.as_ref().unwrap().message, "Refused");
        assert!(pass.parent_span_id.is_empty());
        assert_eq!(collector.service(), SERVICE);
    }

    /// Far more spans than the queue holds, and a collector that takes connections and never answers.
    #[test]
    fn a_collector_that_does_not_answer_costs_spans_only() {
        let mute = TcpListener::bind("127.0.0.1:0").unwrap();
        let endpoint = format!("http://{}", mute.local_addr().unwrap());
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let traces = Traces::start(&endpoint, "operator-1", runtime.handle()).unwrap();
        let started = Instant::now();
        with_default(tracing_subscriber::registry().with(traces.layer()), || {
            for _ in 0..20_000 {
                drop(debug_span!("pass").entered());
            }
        });
        drop(traces);
        // Waiting for the collector would take one limit for each of about forty batches.
        assert!(started.elapsed() < ANSWER_LIMIT * 20, "tracing blocked");
        runtime.shutdown_background();
    }

    #[test]
    fn an_address_that_can_never_work_is_refused() {
        let runtime = tokio::runtime::Runtime::new().unwrap();
        for endpoint in ["collector:4317", "https://collector:4318", "http://"] {
            let started = Traces::start(endpoint, "operator-1", runtime.handle());
            assert!(started.is_err(), "{endpoint}");
        }
    }
}
