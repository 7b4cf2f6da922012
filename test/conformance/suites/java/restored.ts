/** The Java consumer on the topic that every client reads. */
import { deepEqual } from "node:assert/strict"
import { buildGappedTopic, GAPPED_CASE } from "../../../support/GappedTopic.ts"
import type { Cases } from "../Suite.ts"
import type { JavaTools } from "./JavaTools.ts"

export const restoredCases = (cases: Cases, tools: JavaTools): Promise<void> =>
  cases.add(`ConsoleConsumer ${GAPPED_CASE}`, async () => {
    const { topic, values } = await buildGappedTopic(tools.bootstrap)
    const read = await tools.admin(
      "org.apache.kafka.tools.consumer.ConsoleConsumer",
      ...["--topic", topic, "--from-beginning", "--isolation-level", "read_committed"],
      ...["--max-messages", String(values.length), "--timeout-ms", "30000"]
    )
    deepEqual(read.trimEnd().split("\n"), values)
  })
