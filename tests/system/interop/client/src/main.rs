//! What the published client hears from a log server: one line for each question.

use celeriant_client_tokio::list_operations::{ListAggregatesIterator, ListOptions};
use celeriant_client_tokio::{
    json_event, CeleriantClient, CeleriantPool, PoolOptions, WatchConnection, WatchOptions,
};
use celeriant_msg::request::read_filters::ReadFilters;
use celeriant_msg::request::requests::{
    AggregateDetailsRequest, DeleteRequest, ReadRequest, SingleAggregateDelete, TrimStartRequest,
    WatchRequest,
};
use celeriant_wal::aggregate_key::AggregateKey;
use std::collections::{HashMap, HashSet};

const WRITER: u128 = 7;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let address = std::env::args().nth(1).expect("host:port");
    let mut client = CeleriantClient::connect(&address).await.expect("a connection");
    let order = || AggregateKey::new(1, 2, 3);
    let fence = || AggregateKey::new(1, 2, 4);
    for number in 1..=3u64 {
        let events = vec![json_event(5, &number).unwrap()];
        let written = client.write_events(order(), events, WRITER).await.expect("a write");
        println!("written {:?}", written.max_aggregate_version);
    }
    let event = || vec![json_event(5, &0).unwrap()];
    let guarded = client.write_batch(WRITER).append(order(), event()).guard(fence(), 0).send().await;
    println!("guarded {:?}", guarded.expect("a guarded write").max_aggregate_version);
    let conflict = client.write_batch(WRITER).append(fence(), event()).guard(order(), 1).send().await;
    println!("conflict {:?}", conflict.unwrap_err());
    let read = ReadRequest { correlation_id: None, aggregate_key: order(), filters: ReadFilters::new(1) };
    let page = client.read(read.clone()).await.expect("a page");
    let values: Vec<_> = page.event_batches.iter().map(|batch| &batch.events[0].event_value).collect();
    println!("read {:?}", values.iter().map(|v| String::from_utf8_lossy(v)).collect::<Vec<_>>());
    let orders = ListAggregatesIterator::new(&mut client, Some(1), None, ListOptions::default());
    let found = orders.expect("a list").collect().await.expect("aggregates");
    println!("listed {:?}", found.iter().map(|each| each.max_aggregate_version).collect::<Vec<_>>());
    let wanted = WatchRequest {
        correlation_id: None,
        requested_latency_ms: None,
        shard_id: None,
        orgs: None,
        aggregate_types: None,
        aggregates: Some(HashSet::from([3])),
        operation_types: None,
    };
    let watch = WatchConnection::connect(&address, wanted, WatchOptions::default()).await;
    let mut watch = watch.expect("a watch");
    let trim = TrimStartRequest {
        correlation_id: None,
        aggregate_key: order(),
        keep_from_aggregate_version: 3,
        client_id: WRITER,
        user_id: None,
    };
    client.trim_start(trim).await.expect("a trim");
    let told = watch.next().await.expect("news").events;
    println!("watched {:?}", told.iter().map(|event| event.keep_from_aggregate_version).collect::<Vec<_>>());
    let details = AggregateDetailsRequest { correlation_id: None, aggregate_key: order() };
    let seen = client.aggregate_details(details).await.expect("details");
    println!("details {} to {}", seen.min_aggregate_version, seen.max_aggregate_version);
    let part = SingleAggregateDelete {
        allow_recreate: false,
        allow_sequence_continuation: false,
        expected_version: Some(4),
    };
    let deletes = HashMap::from([(order(), part)]);
    let delete = DeleteRequest { correlation_id: None, client_id: WRITER, user_id: None, deletes };
    client.delete(delete).await.expect("a delete");
    let pool = CeleriantPool::new(PoolOptions::new(address));
    println!("gone {:?}", pool.read(read).await.unwrap_err());
}
