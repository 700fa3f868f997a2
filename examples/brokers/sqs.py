"""A reader and a sink for Amazon SQS, to copy into your application. They need only boto3.

    orders = landed.inbox("orders", SqsReader(ORDERS_QUEUE_URL))
    stock = landed.outbox("stock", SqsSink(STOCK_QUEUE_URL))

- Use FIFO queues. SQS then returns no message of a group while an earlier one is being processed, so
  every worker can read. With a standard queue, remove the sink's MessageDeduplicationId. Nothing is
  lost or handled twice, but messages arrive in any order.
- A key is the message group. SQS allows up to 128 letters, digits and punctuation marks. Hash
  order_key if yours may contain others.
- If the sender does not use CloudEvents, pass id= and type= to the inbox, and key= for a standard
  queue. MessageId is not an identity, because a sender's retry gets a new one.
- After a crash, the last batch returns when its visibility timeout ends. That timeout only has to
  cover storing a batch, because handlers run later.

They are tested against moto, and have not been run against AWS. With more than one message per batch,
the order of a redelivery is untested, because moto does not keep it.
"""

import asyncio
from datetime import UTC, datetime

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from landed.inbox import Message, MessageBatch
from landed.outbox import Delivered, NotDelivered, OutgoingMessage

sqs = boto3.client(
    "sqs", config=Config(connect_timeout=3, read_timeout=10, retries={"total_max_attempts": 1})
)


class SqsReader:
    def __init__(self, url: str) -> None:
        self.url = url

    async def read(self, group: str):
        while True:
            response = await asyncio.to_thread(
                sqs.receive_message,
                QueueUrl=self.url,
                MaxNumberOfMessages=10,
                WaitTimeSeconds=5,
                MessageSystemAttributeNames=["MessageGroupId", "SentTimestamp"],
            )
            found = response.get("Messages", [])
            yield MessageBatch(
                [
                    Message(
                        one["Body"].encode(),
                        key=one["Attributes"].get("MessageGroupId"),
                        position=one["MessageId"],
                        sent_at=datetime.fromtimestamp(
                            int(one["Attributes"]["SentTimestamp"]) / 1000, UTC
                        ),
                    )
                    for one in found
                ]
            )
            for one in found:  # Landed has committed the batch
                await asyncio.to_thread(
                    sqs.delete_message, QueueUrl=self.url, ReceiptHandle=one["ReceiptHandle"]
                )


class SqsSink:
    def __init__(self, url: str) -> None:
        self.url = url

    def send(self, message: OutgoingMessage):
        try:
            sent = sqs.send_message(
                QueueUrl=self.url,
                MessageBody=message.cloudevent().decode(),
                MessageGroupId=message.order_key or message.message_id,
                MessageDeduplicationId=message.message_id,
            )
        except BotoCoreError as error:
            return NotDelivered(str(error), kind="unavailable")
        except ClientError as error:
            is_invalid = error.response["Error"]["Code"] in (
                "InvalidMessageContents",
                "InvalidParameterValue",
            )
            return (
                NotDelivered(str(error), kind="undeliverable")
                if is_invalid
                else NotDelivered(str(error), kind="unavailable")
            )
        return Delivered({"id": sent["MessageId"]})
