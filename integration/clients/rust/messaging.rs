//! Checks of producers, consumers and readers without a schema.

use std::{
    collections::HashSet,
    env,
    time::{Duration, Instant},
};

use futures::{stream::select, StreamExt, TryStreamExt};
use pulsar::{
    compression::Compression,
    consumer::DeadLetterPolicy,
    proto::ProducerAccessMode,
    ProducerOptions,
    SubType::{self, *},
};
use tokio::time::{sleep, timeout};

use crate::{case::*, check, Check};

pub fn checks() -> Vec<Check> {
    vec![
        check("produce-consume/metadata", metadata),
        check("produce-consume/partitioned", partitioned),
        check("batches/one-entry", batch),
        check("compression/lz4", |t| compression(t, Compression::Lz4(Default::default()))),
        check("compression/zlib", |t| compression(t, Compression::Zlib(Default::default()))),
        check("compression/zstd", |t| compression(t, Compression::Zstd(Default::default()))),
        check("compression/snappy", |t| compression(t, Compression::Snappy(Default::default()))),
        check("shared-failover/shared", |t| take_over(t, Shared)),
        check("shared-failover/failover", |t| take_over(t, Failover)),
        check("key-shared/auto-split", key_shared),
        check("negative-ack/redelivered", negative_ack),
        check("grouped-ack/cumulative", cumulative_ack),
        check("dead-letter/after-a-redelivery", dead_letter),
        check("delayed/not-early", delayed),
        check("reader/to-the-last-id", reader),
        check("multi-topic/two-topics", multi_topic),
        check("pattern/new-topic", pattern),
        check("seek/id-and-time", seek),
        check("exclusive-producer/second-is-refused", exclusive),
        check("consumer-stats/shared", consumer_stats),
        check("terminate/no-new-producer", terminate),
    ]
}

async fn metadata(t: Case) -> Outcome {
    let mut producer = t.producer(Default::default()).await?;
    let message = producer.create_message().with_content("x").with_key("k").with_property("a", "b").event_time(7);
    let id = message.send_non_blocking().await?.await?.message_id.ok_or("a receipt without an id")?;
    let m = expect(&mut t.consumer(Exclusive).await?, &["x"]).await?.remove(0);
    equal((m.key(), m.metadata().event_time), (Some("k".into()), Some(7)))?;
    equal(m.metadata().properties.first().map(|p| (&*p.key, &*p.value)), Some(("a", "b")))?;
    equal((m.message_id().ledger_id, m.message_id().entry_id), (id.ledger_id, id.entry_id))
}

async fn partitioned(t: Case) -> Outcome {
    t.admin("PUT", "partitions", "3").await?;
    t.publish(&["x"; 3]).await?;
    let messages = expect(&mut t.consumer(Exclusive).await?, &["x"; 3]).await?;
    let partitions: HashSet<_> = messages.iter().map(|m| m.message_id().partition()).collect();
    equal(partitions, HashSet::from([0, 1, 2]))
}

async fn batch(t: Case) -> Outcome {
    let mut producer = t.producer(ProducerOptions { batch_size: Some(3), ..Default::default() }).await?;
    futures::future::try_join_all(producer.send_all(["a", "b", "c"]).await?).await?;
    let messages = expect(&mut t.consumer(Exclusive).await?, &["a", "b", "c"]).await?;
    equal(messages[2].message_id().batch_index, Some(2))
}

async fn compression(t: Case, kind: Compression) -> Outcome {
    let content = "abc".repeat(100);
    let options = ProducerOptions { compression: Some(kind), ..Default::default() };
    send(&mut t.producer(options).await?, &[&content]).await?;
    expect(&mut t.consumer(Exclusive).await?, &[&content]).await.map(drop)
}

async fn take_over(t: Case, kind: SubType) -> Outcome {
    let mut first = t.consumer(kind).await?;
    t.publish(&["a", "b"]).await?;
    expect(&mut first, &["a", "b"]).await?;
    let mut second = t.consumer(kind).await?;
    first.close().await?;
    expect(&mut second, &["a", "b"]).await.map(drop)
}

async fn key_shared(t: Case) -> Outcome {
    let first = t.consumer(KeyShared).await?.map_ok(|m| (0, m.key()));
    let second = t.consumer(KeyShared).await?.map_ok(|m| (1, m.key()));
    let mut producer = t.producer(Default::default()).await?;
    for n in 0..80 {
        let message = producer.create_message().with_content("x").with_key(format!("key-{}", n % 40));
        message.send_non_blocking().await?.await?;
    }
    let owners: HashSet<_> = timeout(WAIT, select(first, second).take(80).try_collect()).await??;
    equal(owners.len(), 40)?;
    equal(owners.iter().map(|owner| owner.0).collect(), HashSet::from([0, 1]))
}

async fn negative_ack(t: Case) -> Outcome {
    let mut consumer = t.consumer(Shared).await?;
    t.publish(&["a", "b"]).await?;
    let messages = expect(&mut consumer, &["a", "b"]).await?;
    consumer.nack(&messages[1]).await?;
    expect(&mut consumer, &["b"]).await.map(drop)
}

async fn cumulative_ack(t: Case) -> Outcome {
    let mut consumer = t.consumer(Exclusive).await?;
    t.publish(&["a", "b", "c"]).await?;
    let messages = expect(&mut consumer, &["a", "b", "c"]).await?;
    consumer.cumulative_ack(&messages[1]).await?;
    consumer.close().await?;
    expect(&mut t.consumer(Exclusive).await?, &["c"]).await.map(drop)
}

async fn dead_letter(t: Case) -> Outcome {
    let dead = t.with_suffix("-dead");
    let policy = DeadLetterPolicy { max_redeliver_count: 1, dead_letter_topic: dead.topic.clone() };
    let mut consumer = t.subscription(Shared).with_topic(&t.topic).with_dead_letter_policy(policy).build().await?;
    t.publish(&["x"]).await?;
    let messages = expect(&mut consumer, &["x"]).await?;
    consumer.nack(&messages[0]).await?;
    expect(&mut dead.consumer(Exclusive).await?, &["x"]).await.map(drop)
}

async fn delayed(t: Case) -> Outcome {
    let mut consumer = t.consumer(Shared).await?;
    let mut producer = t.producer(Default::default()).await?;
    let start = Instant::now();
    let message = producer.create_message().with_content("x").delay(Duration::from_secs(5))?;
    message.send_non_blocking().await?.await?;
    expect(&mut consumer, &["x"]).await?;
    equal(start.elapsed().as_secs() >= 3, true) // Pulsar may be early by a tick and its rounding
}

async fn reader(t: Case) -> Outcome {
    t.publish(&["a", "b"]).await?;
    let mut reader = t.client.reader().with_topic(&t.topic).with_options(earliest().durable(false)).into_reader().await?;
    let messages = expect(&mut reader, &["a", "b"]).await?;
    let (read, last) = (messages[1].message_id(), reader.get_last_message_id().await?);
    equal((last.ledger_id, last.entry_id), (read.ledger_id, read.entry_id))
}

async fn multi_topic(t: Case) -> Outcome {
    let both = [t.with_suffix("-a"), t.with_suffix("-b")];
    let mut consumer = t.subscription(Exclusive).with_topics(both.iter().map(|t| &t.topic)).build().await?;
    for one in both {
        one.publish(&["x"]).await?;
        equal(&expect(&mut consumer, &["x"]).await?[0].topic, &one.topic)?;
    }
    Ok(())
}

async fn pattern(t: Case) -> Outcome {
    t.with_suffix("-out").publish(&["out"]).await?;
    t.with_suffix("-in-1").publish(&["old"]).await?;
    let mut consumer = t
        .subscription(Exclusive)
        .with_lookup_namespace(env::var("NAMESPACE")?)
        .with_topic_regex(format!("{}-in-.*", t.topic).parse()?)
        .with_topic_refresh(Duration::from_secs(10)) // a refresh abandons a SUBSCRIBE of the one before
        .build()
        .await?;
    expect(&mut consumer, &["old"]).await?;
    t.with_suffix("-in-2").publish(&["new"]).await?;
    expect(&mut consumer, &["new"]).await.map(drop)
}

// After a seek the client subscribes twice for a moment, with Pulsar too. So it hangs on an Exclusive subscription,
// and on a Shared one the order may change.
async fn seek(t: Case) -> Outcome {
    let mut consumer = t.consumer(Shared).await?;
    for content in ["a", "b", "c"] {
        t.publish(&[content]).await?;
        sleep(Duration::from_millis(10)).await; // each gets a publish time of its own
    }
    let messages = expect(&mut consumer, &["a", "b", "c"]).await?;
    consumer.seek(None, Some(messages[1].message_id().clone()), None, t.client.clone()).await?;
    let again = timeout(WAIT, consumer.by_ref().take(2).map_ok(|m| m.payload.data).try_collect()).await??;
    equal(again, HashSet::from([b"b".to_vec(), b"c".to_vec()]))?;
    consumer.seek(None, None, Some(messages[2].metadata().publish_time), t.client.clone()).await?;
    expect(&mut consumer, &["c"]).await.map(drop)
}

async fn exclusive(t: Case) -> Outcome {
    let options = ProducerOptions { access_mode: Some(ProducerAccessMode::Exclusive as i32), ..Default::default() };
    let mut first = t.producer(options.clone()).await?;
    refused(t.producer(options).await, "ProducerFenced")?;
    send(&mut first, &["x"]).await
}

async fn consumer_stats(t: Case) -> Outcome {
    let mut consumer = t.consumer(Shared).await?;
    t.publish(&["a", "b"]).await?;
    expect(&mut consumer, &["a", "b"]).await?;
    let stats = consumer.get_stats().await?.remove(0);
    equal((stats.r#type(), stats.msg_backlog, stats.unacked_messages), ("Shared", Some(2), Some(2)))
}

async fn terminate(t: Case) -> Outcome {
    t.publish(&["last"]).await?;
    t.admin("POST", "terminate", "").await?;
    refused(t.producer(Default::default()).await, "TopicTerminated")?;
    expect(&mut t.consumer(Exclusive).await?, &["last"]).await.map(drop)
}

pub async fn reconnect(t: Case) -> Outcome {
    let mut consumer = t.consumer(Exclusive).await?;
    let mut producer = t.producer(Default::default()).await?;
    send(&mut producer, &["before"]).await?;
    expect(&mut consumer, &["before"]).await?;
    http("POST", format!("{}?topic={}", env::var("KILL_URL")?, t.topic), "").await?;
    send(&mut producer, &["after"]).await?;
    // The client dials again so fast that it may reach the dying process's listener, and then ends the consumer for good.
    // It does so with Pulsar too, and its user has to subscribe anew.
    if crate::client_log::gave_up_on_reset() {
        println!("the client gave up on a reset while it connected: subscribing anew");
        consumer = t.consumer(Exclusive).await?;
    }
    expect(&mut consumer, &["before", "after"]).await.map(drop)
}
