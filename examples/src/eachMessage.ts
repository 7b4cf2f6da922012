// eachMessage.ts
import { once } from "node:events"
import { addAbortSignal, type Readable } from "node:stream"
import { setTimeout } from "node:timers/promises"
import { type BaseOptions, Consumer, type GroupOptions, type Message } from "@platformatic/kafka"

interface Options extends BaseOptions, GroupOptions {
  readonly groupId: string
  readonly topics: Array<string>
  readonly handle: (message: Message) => Promise<void>
  readonly signal: AbortSignal
}

/** Handles and commits one record at a time until `signal` aborts. After an error, it resumes at the last commit. */
export async function eachMessage(options: Options): Promise<void> {
  while (!options.signal.aborted) {
    await consume(options).catch(async (error) => {
      if (error.name === "AbortError" && options.signal.aborted) return
      console.error(`The consumer of ${options.groupId} has failed: ${error}`)
      await setTimeout(300)
    })
  }
}

async function consume({ topics, handle, signal, ...options }: Options): Promise<void> {
  let handling = Promise.resolve()
  // The client awaits this before each join, so a partition cannot move while its record is being handled.
  const protocolsMetadata = () => Promise.allSettled([handling]).then(() => Buffer.alloc(0))
  const consumer = new Consumer({ ...options, protocolsMetadata })
  try {
    const stream = await consumer.consume({ topics, mode: "committed", fallbackMode: "earliest", autocommit: false })
    addAbortSignal(signal, stream as Readable)
    consumer.on("error", (error) => stream.destroy(error))
    // After a rebalance, the stream still holds records and positions of the previous assignment.
    consumer.on("consumer:group:join", () => {
      stream.offsetsToFetch.clear()
      while (stream.read() !== null);
    })
    for await (const message of stream) {
      if (!consumer.isActive()) {
        await once(consumer, "consumer:group:join", { signal })
        continue
      }
      handling = handle(message)
      await handling
      // `message.commit()` would wait until a rebalance has ended, which is too late for the next owner.
      const { topic, partition, offset, leaderEpoch } = message
      await consumer.commit({ offsets: [{ topic, partition, offset: offset + 1n, leaderEpoch }] })
    }
  } finally {
    await consumer.close(true)
  }
}
