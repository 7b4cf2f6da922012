/** Unmodified clients that authenticate on a SASL listener. */
import { execFile } from "node:child_process"
import { promisify } from "node:util"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { Admin } from "@platformatic/kafka"
import { Kafka, logLevel, type SASLOptions } from "kafkajs"
import { afterAll, beforeAll, describe, expect, it } from "vitest"
import { closeReasons } from "../support/CloseReasons.ts"
import { rejectionOf } from "../support/Reasons.ts"

const PASSWORD = 'a "secret" \\ word'

let broker: Awaited<ReturnType<typeof startEmbedded>>
beforeAll(async () => {
  broker = await startEmbedded({ logLevel: "warn", users: { alice: PASSWORD } })
})
afterAll(() => broker.close())

const kafkajs = async (sasl?: SASLOptions) => {
  const quiet = { logLevel: logLevel.NOTHING, retry: { retries: 0 } }
  const admin = new Kafka({ brokers: [broker.bootstrap], ...quiet, ...(sasl && { sasl }) }).admin()
  try {
    await admin.connect()
    return (await admin.describeCluster()).brokers.length
  } finally {
    await admin.disconnect()
  }
}

const platformatic = async (mechanism: "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512", password: string) => {
  const sasl = { mechanism, username: "alice", password }
  const admin = new Admin({ clientId: "test", bootstrapBrokers: [broker.bootstrap], retries: false, sasl })
  try {
    return await admin.listTopics()
  } finally {
    await admin.close()
  }
}

const kcat = async (mechanism: string, password: string) => {
  const settings = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanisms": mechanism,
    "sasl.username": "alice",
    "sasl.password": password
  }
  const flags = Object.entries(settings).flatMap(([name, value]) => ["-X", `${name}=${value}`])
  return promisify(execFile)("kcat", ["-b", broker.bootstrap, "-L", "-m", "5", ...flags], { timeout: 20_000 })
}

describe.each(["plain", "scram-sha-256", "scram-sha-512"] as const)("%s authentication", (mechanism) => {
  const name = mechanism.toUpperCase() as "PLAIN" | "SCRAM-SHA-256" | "SCRAM-SHA-512"

  it("with kafkajs", async () => {
    // A new object each time, because kafkajs mutates it.
    const by = (username: string, password: string) => kafkajs({ mechanism, username, password } as SASLOptions)
    expect(await by("alice", PASSWORD)).toBe(1)
    await expect(by("alice", "wrong")).rejects.toThrow("Authentication failed")
    await expect(by("nobody", PASSWORD)).rejects.toThrow("Authentication failed")
  })

  it("with @platformatic/kafka", async () => {
    expect(await platformatic(name, PASSWORD)).toEqual([])
    expect(await rejectionOf(platformatic(name, "wrong"))).toContain("SASL_AUTHENTICATION_FAILED")
  })

  it("with librdkafka", { tags: ["kcat"] }, async () => {
    expect((await kcat(name, PASSWORD)).stdout).toContain("1 brokers")
    await expect(kcat(name, "wrong")).rejects.toThrow("Authentication failed")
  })
})

describe("without authentication", () => {
  it("no request is served", async () => {
    expect(await closeReasons(() => rejectionOf(kafkajs()))).toContain("before authenticating")
  })
})
