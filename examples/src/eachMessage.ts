// eachMessage.ts
import { once } from "node:events"
import { addAbortSignal, type Readable } from "node:stream"
import { setTimeout } from "node:timers/promises"
import { type BaseOptions, Consumer, type GroupOptions, type Message } from "@platformatic/kafka"

interface Options<A> extends BaseOptions, GroupOptions {
  readonly groupId: string
  readonly topics: Array<string>
  readonly handle: (input: A, consumer: Consumer) => unknown
  readonly signal: AbortSignal
}

type BatchOptions = Options<Array<Message>> & { readonly size: number }

/** Handles and commits one record at a time until `signal` aborts. After an error, it resumes at the last commit. */
export const eachMessage = (options: Options<Message>): Promise<void> =>
  eachBatch({ ...options, size: 1, handle: ([message], consumer) => options.handle(message!, consumer) })

/** The same for up to `size` records of one partition. */
export async function eachBatch(options: BatchOptions): Promise<void> {
  while (!options.signal.aborted) {
    await consume(options).catch(async (error) => {
      if (error.name === "AbortError" && options.signal.aborted) return
      console.error(`The consumer of ${options.groupId} has failed: ${error}`)
      await setTimeout(300)
    })
  }
}

async function consume({ topics, size, handle, signal, ...options }: BatchOptions): Promise<void> {
  let handling: unknown
  // The client awaits this before each join, so a partition cannot move while its records are being handled.
  const protocolsMetadata = () => Promise.allSettled([handling]).then(() => Buffer.alloc(0))
  const consumer = new Consumer({ ...options, protocolsMetadata })
  try {
    const start = { mode: "committed", fallbackMode: "earliest" } as const
    const stream = await consumer.consume({ topics, ...start, autocommit: false, batch: size })
    addAbortSignal(signal, stream as Readable)
    consumer.on("error", (error) => stream.destroy(error))
    // After a rebalance, the stream still holds records and positions of the previous assignment.
    consumer.on("consumer:group:join", () => {
      stream.offsetsToFetch.clear()
      while (stream.read() !== null);
    })
    for await (const { topic, partition, messages, lastOffset, leaderEpoch } of stream) {
      if (!consumer.isActive()) {
        await once(consumer, "consumer:group:join", { signal })
        continue
      }
      handling = handle(messages, consumer)
      await handling
      // The batch's own `commit()` would wait until a rebalance has ended, which is too late for the next owner.
      await consumer.commit({ offsets: [{ topic, partition, offset: lastOffset + 1n, leaderEpoch }] })
    }
  } finally {
    try {
      // Right after a leader change, `close` alone may not leave the group.
      if (signal.aborted) await consumer.leaveGroup()
    } finally {
      await consumer.close(true)
    }
  }
}
