/**
 * The suites for the Go clients franz-go, sarama and kafka-go. Each is a small program that is built into the cache.
 */
import { join } from "node:path"
import { addReported, CLIENT_BROKER, clientEnvironment } from "../External.ts"
import { folder, installed, must, run } from "../Programs.ts"
import { type Case, Cases, type Context, type Suite } from "../Suite.ts"

const SECONDS_MAX = 600

const binaries = (context: Context): string => join(context.cache, "go", "bin")

const prepare = async (context: Context): Promise<string | undefined> => {
  if (!installed("go", "version")) return "Go is not installed (Debian package golang, or newer)."
  const out = folder(context.cache, "go", "bin")
  // After the first build, Go's build cache makes this take about a second.
  await must("nice", ["go", "build", "-o", `${out}/`, "./..."], {
    cwd: import.meta.dirname,
    timeoutMs: SECONDS_MAX * 1000
  })
  return undefined
}

const runClient = (context: Context, program: string): Promise<ReadonlyArray<Case>> =>
  context.withBroker(CLIENT_BROKER, async (broker) => {
    const cases = new Cases(context)
    const options = { timeoutMs: SECONDS_MAX * 1000, env: await clientEnvironment(cases, broker) }
    addReported(cases, await run(join(binaries(context), program), [broker.bootstrap], options))
    return cases.all
  })

const suite = (name: string, about: string, program: string): Suite => ({
  name,
  about,
  prepare,
  run: (context) => runClient(context, program)
})

export const goSuites: ReadonlyArray<Suite> = [
  suite("franz-go", "franz-go 1.22 and its admin client", "franz"),
  suite("sarama", "sarama 1.63, configured for Kafka 1.0, 2.8 and its newest version", "saramaclient"),
  suite("kafka-go", "kafka-go 0.4.51", "kafkago")
]
