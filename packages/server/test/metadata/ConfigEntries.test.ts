import { makeBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { Result } from "effect"
import { expect, it } from "vitest"
import { topicEntries } from "../../src/metadata/ConfigEntries.ts"

it("describes import.source with its stored text, which an import must repeat", () => {
  const broker = Result.getOrThrow(makeBrokerConfig("standalone", []))
  const entries = topicEntries(new Map([["import.source", " past "]]), broker)
  expect(entries.find(({ name }) => name === "import.source")?.value).toBe(" past ")
})
