//! What a check works with: a client and a topic of its own, and assertions.

use std::{env, error::Error, fmt::Debug, panic::Location, time::Duration};

use futures::{Stream, TryStreamExt};
use pulsar::{consumer::InitialPosition, ConsumerBuilder, ConsumerOptions, ProducerOptions, Pulsar, SubType, TokioExecutor};

pub const WAIT: Duration = Duration::from_secs(40);

pub type Outcome<T = ()> = Result<T, Box<dyn Error>>;
pub type Producer = pulsar::Producer<TokioExecutor>;
pub type Consumer = pulsar::Consumer<Vec<u8>, TokioExecutor>;
pub type Message = pulsar::consumer::Message<Vec<u8>>;

pub struct Case {
    pub client: Pulsar<TokioExecutor>,
    pub topic: String,
}

impl Case {
    pub async fn new(name: &str) -> Outcome<Case> {
        Ok(Case {
            client: Pulsar::builder(env::var("PULSAR_URL")?, TokioExecutor).build().await?,
            topic: format!("persistent://{}/{}", env::var("NAMESPACE")?, name.replace('/', "-")),
        })
    }

    pub fn with_suffix(&self, suffix: &str) -> Case {
        Case { client: self.client.clone(), topic: format!("{}{suffix}", self.topic) }
    }

    pub async fn producer(&self, options: ProducerOptions) -> Outcome<Producer> {
        Ok(self.client.producer().with_topic(&self.topic).with_options(options).build().await?)
    }

    pub async fn publish(&self, contents: &[&str]) -> Outcome {
        send(&mut self.producer(Default::default()).await?, contents).await
    }

    pub fn subscription(&self, kind: SubType) -> ConsumerBuilder<TokioExecutor> {
        self.client.consumer().with_subscription("s").with_subscription_type(kind).with_options(earliest())
    }

    pub async fn consumer(&self, kind: SubType) -> Outcome<Consumer> {
        Ok(self.subscription(kind).with_topic(&self.topic).build().await?)
    }

    pub async fn admin(&self, method: &str, verb: &str, body: &'static str) -> Outcome {
        let path = self.topic.replace("://", "/");
        http(method, format!("{}/admin/v2/{path}/{verb}", env::var("PULSAR_HTTP_URL")?), body).await
    }
}

pub fn earliest() -> ConsumerOptions {
    ConsumerOptions::default().with_initial_position(InitialPosition::Earliest)
}

pub async fn http(method: &str, url: String, body: &'static str) -> Outcome {
    let request = reqwest::Client::new().request(method.parse()?, url);
    request.header("Content-Type", "application/json").body(body).send().await?.error_for_status()?;
    Ok(())
}

pub async fn send(producer: &mut Producer, contents: &[&str]) -> Outcome {
    for content in contents {
        producer.send_non_blocking(*content).await?.await?;
    }
    Ok(())
}

pub async fn expect(
    source: &mut (impl Stream<Item = Result<Message, pulsar::Error>> + Unpin),
    contents: &[&str],
) -> Outcome<Vec<Message>> {
    let mut messages = vec![];
    for content in contents {
        let next = tokio::time::timeout(WAIT, source.try_next()).await;
        let message = next.map_err(|_| format!("timed out waiting for {content:.50}"))??.ok_or("the stream ended")?;
        equal(&*String::from_utf8_lossy(&message.payload.data), *content)?;
        messages.push(message);
    }
    Ok(messages)
}

#[track_caller]
pub fn equal<T: PartialEq + Debug>(got: T, want: T) -> Outcome {
    if got == want {
        return Ok(());
    }
    Err(format!("{}: got {got:?}, want {want:?}", Location::caller()).into())
}

pub fn refused<T>(outcome: Outcome<T>, code: &str) -> Outcome {
    match outcome {
        Ok(_) => Err(format!("accepted, want {code}").into()),
        Err(error) if format!("{error:?}").contains(code) => Ok(()),
        Err(error) => Err(format!("got {error}, want {code}").into()),
    }
}
