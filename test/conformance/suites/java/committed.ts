/**
 * A read_committed and a read_uncommitted consumer of one topic, for testing programs that are killed in the middle of
 * a transaction.
 */
import type { JavaTools } from "./JavaTools.ts"

const CONSUMER = "org.apache.kafka.tools.consumer.ConsoleConsumer"

/** The timeout for one step of a program. Java starts slowly on a busy host. */
export const STEP_MS_MAX = 150_000

export interface Readers {
  /** Returns the next `count` committed records, one per line, or fewer if none arrives for `timeoutMs`. */
  readonly committed: (count: number, timeoutMs?: number) => Promise<string>
  /** Resolves when the record has been written, whether or not it is committed. */
  readonly written: (line: string) => Promise<void>
  /** Stops the read_uncommitted consumer, and resolves with the number of records that it saw. */
  readonly end: () => Promise<number>
}

export const readers = (tools: JavaTools, topic: string): Readers => {
  const reader = (isolation: string) => [
    ...[
      "--bootstrap-server",
      tools.bootstrap,
      "--topic",
      topic,
      "--from-beginning",
      "--group",
      `${isolation}-${topic}`
    ],
    ...["--isolation-level", isolation, tools.modern ? "--formatter-property" : "--property", "print.key=true"]
  ]
  const curious = tools.start(CONSUMER, reader("read_uncommitted"))
  return {
    committed: async (count, timeoutMs = STEP_MS_MAX) => {
      const limits = ["--max-messages", String(count), "--timeout-ms", String(timeoutMs)]
      const options = { timeoutMs: 2 * STEP_MS_MAX }
      return (await tools.attempt(CONSUMER, [...reader("read_committed"), ...limits], options)).stdout
    },
    written: async (line) => {
      await curious.waitForOutput(new RegExp(`^${line}$`, "m"), STEP_MS_MAX)
    },
    end: async () => (await curious.end()).match(/^\w+\t\w+$/gm)?.length ?? 0
  }
}
