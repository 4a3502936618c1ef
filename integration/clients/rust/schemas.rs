//! Checks of schemas. This client declares them and leaves the encoding of values to its caller.

use pulsar::{
    proto::{schema::Type, Schema},
    ProducerOptions, SubType,
};

use crate::{case::*, check, Check};

const OPTIONAL_AGE: &str = r#",{"name":"age","type":"int","default":-1}"#;
const REQUIRED_AGE: &str = r#",{"name":"age","type":"int"}"#;

pub fn checks() -> Vec<Check> {
    let record = |kind, content| move |t| round_trip(t, user(kind, ""), content, user(kind, REQUIRED_AGE));
    vec![
        check("schema-primitive/string", |t| round_trip(t, primitive(Type::String), "x", primitive(Type::Int32))),
        check("schema-avro/record", record(Type::Avro, "\x06Ada")),
        check("schema-json/record", record(Type::Json, r#"{"name":"Ada"}"#)),
        check("schema-protobuf/record", |t| round_trip(t, user(Type::Protobuf, ""), "\x0a\x03Ada", user(Type::Json, ""))),
        check("schema-evolution/each-message-names-its-version", evolution),
        check("schema-admin/versions", admin),
    ]
}

fn primitive(kind: Type) -> Schema {
    Schema { r#type: kind as i32, ..Default::default() }
}

fn user(kind: Type, more_fields: &str) -> Schema {
    let fields = format!(r#"[{{"name":"name","type":"string"}}{more_fields}]"#);
    Schema { schema_data: format!(r#"{{"type":"record","name":"User","fields":{fields}}}"#).into(), ..primitive(kind) }
}

async fn producer(t: &Case, schema: &Schema) -> Outcome<Producer> {
    t.producer(ProducerOptions { schema: Some(schema.clone()), ..Default::default() }).await
}

async fn consumer(t: &Case, schema: &Schema) -> Outcome<Consumer> {
    let options = earliest().with_schema(schema.clone());
    Ok(t.subscription(SubType::Shared).with_topic(&t.topic).with_options(options).build().await?)
}

fn same(got: Option<Schema>, want: &Schema) -> Outcome {
    let shown = |s: &Schema| (s.r#type(), String::from_utf8_lossy(&s.schema_data).into_owned());
    equal(got.as_ref().map(shown), Some(shown(want)))
}

async fn expect_written_with(consumer: &mut Consumer, content: &str, schema: &Schema) -> Outcome {
    let message = expect(consumer, &[content]).await?.remove(0);
    let version = message.metadata().schema_version.clone().ok_or("a message without a schema version")?;
    same(consumer.get_schema(&message.topic, Some(version)).await?, schema)
}

async fn round_trip(t: Case, schema: Schema, content: &str, incompatible: Schema) -> Outcome {
    send(&mut producer(&t, &schema).await?, &[content]).await?;
    expect_written_with(&mut consumer(&t, &schema).await?, content, &schema).await?;
    refused(producer(&t, &incompatible).await, "IncompatibleSchema")?;
    refused(consumer(&t, &incompatible).await, "IncompatibleSchema")
}

async fn evolution(t: Case) -> Outcome {
    let (old, new) = (user(Type::Avro, ""), user(Type::Avro, OPTIONAL_AGE));
    send(&mut producer(&t, &old).await?, &["\x06old"]).await?;
    send(&mut producer(&t, &new).await?, &["\x06new\x02"]).await?;
    let mut consumer = consumer(&t, &new).await?;
    expect_written_with(&mut consumer, "\x06old", &old).await?;
    expect_written_with(&mut consumer, "\x06new\x02", &new).await
}

async fn admin(t: Case) -> Outcome {
    let admin = t.client.admin(std::env::var("PULSAR_HTTP_URL")?)?;
    equal(admin.get_schema(&t.topic).await?, None)?;
    let (old, new) = (user(Type::Json, ""), user(Type::Json, OPTIONAL_AGE));
    producer(&t, &old).await?;
    producer(&t, &new).await?;
    same(admin.get_schema(&t.topic).await?, &new)?;
    same(admin.get_schema_at_version(&t.topic, 0).await?, &old)
}
