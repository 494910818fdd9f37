//! Builds the operator's two clients for the API server: one for requests, and one for watches. Both record metrics.

use std::{sync::Arc, time::Duration};

use http_body_util::{BodyExt as _, Full};
use hyper::{Request, Response, body::Bytes};
use hyper_util::{
    client::legacy::{
        self,
        connect::{Connect, HttpConnector},
    },
    rt::{TokioExecutor, TokioTimer},
};
use kube::{
    Client, Config,
    client::{Body, ClientBuilder, ConfigExt as _},
};
use tokio::time::timeout;
use tower::{BoxError, ServiceBuilder, util::MapResultLayer};
use tracing::{Span, debug_span, field::Empty};

use crate::{metrics::Metrics, telemetry::traces::within};

/// How long a request may take, from connecting to the end of its answer.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// How long an idle connection is kept. Reusing one to a vanished API server costs a full request timeout.
const IDLE_LIMIT: Duration = Duration::from_secs(10);
/// How long a watch may be silent, also before it has begun. An API server sends a bookmark about every minute.
const SILENCE_LIMIT: Duration = Duration::from_secs(100);

/// A client for requests, with a timeout and without retries. The controller does its own retrying, and a refused eviction must
/// not be mistaken for a busy server.
///
/// It opens its own connections, because those of `kube` use Nagle's algorithm: the first request on each waits 40 ms for an
/// acknowledgement. The requests after a failover are concurrent, so most of them use new connections.
///
/// # Errors
/// When the certificates or credentials of `config` cannot be used.
pub(crate) fn for_requests(config: Config, metrics: &Arc<Metrics>) -> kube::Result<Client> {
    if config.proxy_url.is_some() {
        return through_proxy(config, metrics);
    }
    let mut connector = HttpConnector::new();
    connector.enforce_http(false);
    connector.set_nodelay(true);
    let connector = config.rustls_https_connector_with_connector(connector)?;
    let pool = legacy::Client::builder(TokioExecutor::new())
        .pool_idle_timeout(IDLE_LIMIT)
        .pool_timer(TokioTimer::new())
        .build(connector);
    let service = ServiceBuilder::new()
        .layer(count(metrics))
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .service_fn(move |request| send(pool.clone(), request));
    Ok(Client::new(service, config.default_namespace))
}

/// A client for requests that uses the connections of `kube`, which support proxies.
fn through_proxy(mut config: Config, metrics: &Arc<Metrics>) -> kube::Result<Client> {
    config.write_timeout = Some(REQUEST_LIMIT);
    config.default_retry = false;
    of_kube(config, REQUEST_LIMIT, metrics)
}

/// A client for watches, which stay open as long as data arrives.
///
/// # Errors
/// As [`for_requests`].
pub(crate) fn for_watches(config: Config, metrics: &Arc<Metrics>) -> kube::Result<Client> {
    of_kube(config, SILENCE_LIMIT, metrics)
}

/// A standard `kube` client that closes a connection after this much `silence`.
fn of_kube(mut config: Config, silence: Duration, metrics: &Arc<Metrics>) -> kube::Result<Client> {
    config.read_timeout = Some(silence);
    // Otherwise a connection's idle time would count against its next request.
    config.reset_reader_on_write = true;
    let builder = ClientBuilder::try_from(config)?;
    Ok(builder.with_layer(&count(metrics)).build())
}

/// Sends a request, and reads all of its answer.
async fn send<C>(pool: legacy::Client<C, Body>, request: Request<Body>) -> Answered<Full<Bytes>>
where
    C: Connect + Clone + Send + Sync + 'static,
{
    // The names are those of OpenTelemetry's conventions, as in the spans of `kube`.
    let span = debug_span!(
        "HTTP",
        http.method = %request.method(),
        http.url = %request.uri(),
        http.status_code = Empty,
        otel.name = request.extensions().get::<&'static str>().unwrap_or(&"HTTP"),
        otel.kind = "client",
        otel.status_description = Empty,
    );
    let answered = async {
        let (head, body) = pool.request(request).await?.into_parts();
        let span = Span::current();
        span.record("http.status_code", head.status.as_u16());
        if !head.status.is_success() {
            span.record("otel.status_description", head.status.canonical_reason());
        }
        let body = body.collect().await?.to_bytes();
        Ok(Response::from_parts(head, Full::new(body)))
    };
    let bounded = async { timeout(REQUEST_LIMIT, answered).await? };
    within(span, bounded, ToString::to_string).await
}

/// The result of a request.
type Answered<B> = Result<Response<B>, BoxError>;

/// Counts answers by their status, and requests that got none.
fn count<B>(
    metrics: &Arc<Metrics>,
) -> MapResultLayer<impl Fn(Answered<B>) -> Answered<B> + Clone + use<B>> {
    let metrics = Arc::clone(metrics);
    MapResultLayer::new(move |answered: Answered<B>| {
        let answer = answered.as_ref().ok();
        metrics.api_answered(answer.map(|answer| answer.status().as_u16()));
        answered
    })
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use duke_http::{Page, StatusCode};
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };
    use tracing::Instrument as _;
    use tracing_subscriber::layer::SubscriberExt as _;

    use super::*;
    use crate::telemetry::collector::Collector;

    #[tokio::test]
    async fn traces_tell_of_the_requests_of_a_pass_and_of_no_others() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let answer = |_| ready(Page::line(StatusCode::OK, "{}"));
        tokio::spawn(duke_http::serve(
            listener,
            REQUEST_LIMIT,
            Duration::ZERO,
            answer,
        ));
        let config = Config::new(format!("http://{address}").parse().unwrap());
        let client = for_requests(config, &Arc::new(Metrics::new())).unwrap();
        let ask = async |path: &str| {
            let request = Request::get(path).body(Vec::new()).unwrap();
            client.request_text(request).await.unwrap();
        };
        let collector = Collector::start();
        let traces = collector.traces();
        let subscriber = tracing_subscriber::registry().with(traces.layer());
        let guard = tracing::subscriber::set_default(subscriber);
        ask("/lease").await;
        ask("/pods").instrument(debug_span!("pass")).await;
        drop((guard, traces));

        let spans = collector.spans();
        let [request, pass] = &spans[..] else {
            panic!("a pass and its request: {spans:#?}");
        };
        assert_eq!(pass.name, "pass");
        assert_eq!(request.parent_span_id, pass.span_id);
        assert!(format!("{request:?}").contains("/pods"), "{request:?}");
    }

    #[tokio::test]
    async fn an_answer_that_never_ends_is_given_up() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let config = Config::new(format!("http://{address}").parse().unwrap());
        let client = for_requests(config, &Arc::new(Metrics::new())).unwrap();
        let request = Request::get("/pods").body(Vec::new()).unwrap();
        let server = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            let read = stream.read(&mut [0; 1024]).await.unwrap();
            assert!(read > 0);
            let half = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{";
            stream.write_all(half).await.unwrap();
            tokio::time::pause();
            stream
        };
        let (answer, _open) = tokio::join!(client.request_text(request), server);
        let error = answer.unwrap_err().to_string();
        assert!(error.contains("deadline"), "{error}");
    }
}
