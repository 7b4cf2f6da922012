/**
 * Cases for the Java producer's transactions. 3.9 uses transactions v1, in which the producer adds its partitions
 * explicitly. 4.4 uses transactions v2 (KIP-890), in which each commit or abort bumps the epoch.
 */
import { equal, match } from "node:assert/strict"
import type { Cases } from "../Suite.ts"
import type { JavaTools } from "./JavaTools.ts"

const TOPIC = "org.apache.kafka.tools.TopicCommand"
const TRANSACTIONS = "org.apache.kafka.tools.TransactionsCommand"
const RECORDS = 3_000

export const transactionCases = async (cases: Cases, tools: JavaTools): Promise<void> => {
  await cases.add(
    "ProducerPerformance writes in transactions, and a read_committed consumer gets all records",
    async () => {
      await tools.admin(TOPIC, "--create", "--topic", "booked", "--partitions", "3")
      const sent = await tools.run("org.apache.kafka.tools.ProducerPerformance", [
        ...["--topic", "booked", "--num-records", String(RECORDS), "--record-size", "100", "--throughput", "1000"],
        ...["--transactional-id", "teller", "--transaction-duration-ms", "100"],
        ...["--producer-props", `bootstrap.servers=${tools.bootstrap}`]
      ])
      match(sent, new RegExp(`${RECORDS} records sent`))
      const read = await tools.admin(
        "org.apache.kafka.tools.consumer.ConsoleConsumer",
        ...["--topic", "booked", "--from-beginning", "--isolation-level", "read_committed"],
        ...["--max-messages", String(RECORDS), "--timeout-ms", "30000"]
      )
      equal(read.trimEnd().split("\n").length, RECORDS)
    }
  )
  await cases.add(
    "TransactionsCommand lists and describes transactional ids, and finds no hanging transaction",
    async () => {
      match(await tools.admin(TRANSACTIONS, "list"), /teller\s+\t?\d+\s+\t?\d+\s+\t?CompleteCommit/)
      const described = await tools.admin(TRANSACTIONS, "describe", "--transactional-id", "teller")
      const epoch = Number(/teller\s+\d+\s+(\d+)\s+CompleteCommit/.exec(described)?.[1])
      equal(epoch > 0, tools.modern, described)
      const hanging = await tools.admin(TRANSACTIONS, "find-hanging", "--topic", "booked")
      equal(hanging.trimEnd().split("\n").length, 1, hanging)
    }
  )
}
