import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { JoinGroupApi } from "@chronik-effect/core/protocol/messages/11_JoinGroup.ts"
import { DescribeConfigsApi } from "@chronik-effect/core/protocol/messages/32_DescribeConfigs.ts"
import { readOptions } from "@chronik-effect/embedded/broker/OptionReading.ts"
import * as Chronik from "@chronik-effect/embedded/effect.ts"
import { Effect, Layer } from "effect"
import { expect, test } from "vitest"
import { applyKitOptions } from "../src/api/KitOptions.ts"
import { BROKER_CHECKS } from "../src/api/OptionChecks.ts"
import { Harness } from "../src/harness/Harness.ts"
import { clientSettings, startBroker, startCluster } from "../src/index.ts"
import { connectTo } from "./FaultWire.ts"

// The casts stand for callers that have no type checker.

test.for<[unknown, string]>([
  [{ partition: 3 }, 'startBroker(): there is no option "partition". Did you mean "partitions"?'],
  [{ data_dir: "data" }, 'Did you mean "dataDir"?'],
  [9092, "options must be a plain object, not 9092."],
  [Promise.resolve({}), "options must be a plain object, not an instance of Promise."],
  [{ port: "9092x" }, 'port must be an integer from 0 to 65535, not "9092x".'],
  [{ partitions: 0 }, "partitions must be an integer of at least 1, not 0."],
  [{ partitions: "1.5" }, "partitions must be an integer of at least 1, not 1.5."],
  [{ logLevel: "warm" }, 'not "warm". Did you mean "warn"?'],
  [{ config: "a=b" }, 'config must be a plain object, not "a=b".'],
  [{ config: { "broker.rack": {} } }, 'config["broker.rack"] must be a string, a number or a boolean, not an object.'],
  [{ users: { alice: 1234 } }, 'users["alice"] must be a string.'],
  [{ users: { alice: undefined } }, 'users["alice"] must be a string.'],
  [{ dataDir: "data", durability: "durabel" }, 'Did you mean "durable"?'],
  [{ durability: "durable" }, "durability needs dataDir"],
  [{ dataDir: "d", durability: "ephemeral" }, 'not "ephemeral"'],
  [{ dataDir: null }, "dataDir must be the path of a directory, not null."],
  [{ port: Number.NaN }, "port must be an integer from 0 to 65535, not NaN."],
  [{ host: "" }, '"0.0.0.0" for all interfaces, not "".'],
  [{ logLevel: "verbose" }, 'not "verbose"'],
  [{ replicas: 3 }, 'there is no option "replicas".'],
  [{ toString: 3 }, 'there is no option "toString".'],
  [{ partitions: 3, config: { "num.partitions": 2 } }, 'partitions conflicts with config["num.partitions"].'],
  [{ schemaRegistry: true, config: { "schema.registry.enable": false } }, "schemaRegistry conflicts with"],
  [{ users: { alice: "a" }, config: { "sasl.jaas.config": "b" } }, "users conflicts with"],
  [{ port: 1, config: { listeners: "PLAINTEXT://127.0.0.1:0" } }, "port conflicts with"],
  [{ strict: "no" }, 'strict must be true or false, not "no".'],
  [{ fetchWait: 0 }, 'fetchWait must be "client" or a duration of at least 1 ms, not 0.']
])("startBroker rejects %o", async ([options, message]) => {
  await expect(startBroker(options as never)).rejects.toThrow(message)
})

test.for<[given: unknown, read: object]>([
  [null, {}],
  [
    { port: "19092", adminPort: "", partitions: 3n },
    { port: 19092, partitions: 3 }
  ],
  [{ port: undefined, host: null, adminPort: null, users: false, config: [], logLevel: "", other: null }, {}],
  [Object.create({ partitions: "3" }), { partitions: 3 }],
  [
    { strict: "false", waitTimeout: "50", logLevel: "ERROR" },
    { strict: false, waitTimeout: 50, logLevel: "error" }
  ],
  [{ logLevel: "silent" }, { logLevel: "none" }],
  [{ topics: [{ name: "7", partitions: "2", config: null }] }, { topics: [{ name: "7", partitions: 2 }] }],
  [{ config: { a: ["compact", "delete"], b: 5n, c: undefined } }, { config: { a: "compact,delete", b: "5" } }],
  [{ users: new Map([["alice", "secret"]]) }, { users: { alice: "secret" } }],
  [{ dataDir: undefined, durability: "unsafe-no-fsync" }, {}],
  [
    { dataDir: "d", durability: "unsafe-no-fsync" },
    { dataDir: "d", durability: "unsafe-no-fsync" }
  ],
  [
    { partitions: 2, config: { "num.partitions": 2 } },
    { partitions: 2, config: { "num.partitions": "2" } }
  ]
])("reads the options %o", ([given, read]) => {
  expect(readOptions("startBroker()", given as never, BROKER_CHECKS)).toStrictEqual(read)
})

test("a layer with a misspelled option fails with BrokerNotStarted", async () => {
  const layer = Chronik.layerMemory({ metric: false } as never)
  const error = await Effect.runPromise(Effect.flip(Effect.scoped(Layer.build(layer))))
  expect(error).toBeInstanceOf(Chronik.BrokerNotStarted)
  expect(error.message).toContain('layerMemory(): there is no option "metric". Did you mean "metrics"?')
})

test.for([
  ["layer", {}, "dataDir is not set"],
  ["layer", { dataDir: undefined }, "dataDir is not set"],
  ["layer", { dataDir: null }, "dataDir must be"],
  ["layer", { dataDir: " " }, "dataDir must be"],
  ["layer", { dataDir: "data", durability: "ephemeral" }, "durability must be"],
  ["layerMemory", { dataDir: "data" }, "Remove dataDir, or use layer()"]
] as const)("%s with %o does not store its data elsewhere than its name says", async ([name, options, message]) => {
  const layer = name === "layer" ? Chronik.layer : Chronik.layerMemory
  const error = await Effect.runPromise(Effect.flip(Effect.scoped(Layer.build(layer(options as never)))))
  expect(error).toMatchObject({
    _tag: "BrokerNotStarted",
    reason: { _tag: "invalid-input" },
    message: expect.stringContaining(message)
  })
})

/** The strict values are those of Apache Kafka 4.3.1. */
test.for([
  ["a broker", false, startBroker],
  ["a broker", true, startBroker],
  ["a cluster", true, startCluster]
] as const)("%s with strict: %s", async ([, strict, start]) => {
  await using kit = await start({ strict, topics: ["orders"], partitions: "2", durability: "unsafe-no-fsync" } as never)
  const { ask } = await connectTo(kit.brokers[0]!)
  const ifStrict = (code: ErrorCode) => (strict ? code : ErrorCode.NONE)
  const metadata = { topics: [{ name: "orders" }, { name: "new" }, { name: "in valid" }], allowAutoTopicCreation: true }
  for (const first of [ifStrict(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION), ErrorCode.NONE]) {
    const { topics } = await ask(MetadataApi, 12, metadata)
    expect(topics.map(({ errorCode }) => errorCode)).toEqual([ErrorCode.NONE, first, ErrorCode.INVALID_TOPIC_EXCEPTION])
    expect(topics[1]!.partitions).toHaveLength(first === ErrorCode.NONE ? 2 : 0)
  }
  const unavailable = ifStrict(ErrorCode.COORDINATOR_NOT_AVAILABLE)
  const { coordinators } = await ask(FindCoordinatorApi, 4, { keyType: 1, coordinatorKeys: ["payments"] })
  expect(coordinators).toMatchObject([{ key: "payments", errorCode: unavailable }])
  const find = () => ask(FindCoordinatorApi, 2, { key: "billing" })
  expect((await find()).errorCode).toBe(unavailable)
  await expect.poll(find).toMatchObject({ errorCode: ErrorCode.NONE })
  const coordinator = await connectTo(`127.0.0.1:${(await find()).port}`)
  const joining = {
    groupId: "billing",
    sessionTimeoutMs: 5999,
    protocolType: "consumer",
    protocols: [{ name: "range" }]
  }
  await expect
    .poll(() => coordinator.ask(JoinGroupApi, 5, joining))
    .toMatchObject({ errorCode: strict ? ErrorCode.INVALID_SESSION_TIMEOUT : ErrorCode.MEMBER_ID_REQUIRED })
  const { kafkajs, confluent } = clientSettings
  for (const sessionTimeoutMs of [kafkajs.consumer.sessionTimeout, confluent.consumer["session.timeout.ms"]]) {
    const { errorCode } = await coordinator.ask(JoinGroupApi, 5, { ...joining, sessionTimeoutMs })
    expect(errorCode).toBe(ErrorCode.MEMBER_ID_REQUIRED)
  }
  const resources = [{ resourceType: 4, resourceName: "1", configurationKeys: null }]
  const { results } = await ask(DescribeConfigsApi, 4, { resources })
  expect(Object.fromEntries(results[0]!.configs.map(({ name, value }) => [name, value]))).toMatchObject({
    "group.initial.rebalance.delay.ms": strict ? "3000" : "0",
    "group.consumer.heartbeat.interval.ms": strict ? "5000" : "50",
    "log.message.timestamp.after.max.ms": strict ? "3600000" : "3153600000000"
  })
})

test("strict changes the defaults of fetchWait and waitTimeout", () => {
  const harness = new Harness()
  applyKitOptions(harness, { strict: true })
  expect([harness.fetchWaitMsMax, harness.waitTimeoutMs]).toEqual([undefined, 20_000])
  applyKitOptions(harness, { strict: true, fetchWait: 5, waitTimeout: 7 })
  expect([harness.fetchWaitMsMax, harness.waitTimeoutMs]).toEqual([5, 7])
})
