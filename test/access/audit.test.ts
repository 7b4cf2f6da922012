import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { IncrementalAlterConfigsApi } from "@chronik-effect/core/protocol/messages/44_IncrementalAlterConfigs.ts"
import { AlterUserScramCredentialsApi } from "@chronik-effect/core/protocol/messages/51_AlterUserScramCredentials.ts"
import { Effect } from "effect"
import { expect, it, vi } from "vitest"
import { openNode } from "../badinput/OpenNode.ts"
import { Peer } from "../badinput/Peer.ts"
import { batchOf, createTopic, produce } from "../badinput/Requests.ts"
import { IN_TIME } from "../support/Time.ts"

interface Line {
  readonly message: string
  readonly annotations?: Readonly<Record<string, string>>
}

it("the log says who changed what and who wanted what he may not, and no secret", async () => {
  const config = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }
  await using node = await openNode(config, "info")
  using peer = await Peer.connect(node.port)
  const audit = () =>
    node.errors
      .map((line) => JSON.parse(line) as Line)
      .filter(({ annotations }) => annotations?.log === "audit")
      .map(({ message }) => message)
  const topic = await createTopic(peer, "orders")
  await peer.call(IncrementalAlterConfigsApi, 1, {
    resources: [
      {
        resourceType: 2,
        resourceName: "orders",
        configs: [{ name: "retention.ms", configOperation: 0, value: "7654321" }]
      }
    ]
  })
  const salted = { iterations: 4096, salt: Buffer.from("salty-salt"), saltedPassword: Buffer.from("pass-word") }
  await peer.call(AlterUserScramCredentialsApi, 0, { upsertions: [{ name: "alice", mechanism: 1, ...salted }] })
  const acl = { resourceType: 2, patternType: 3, resourceName: "orders", principal: "User:bob", host: "*" }
  await Effect.runPromise(
    node.metadata.propose({ _tag: "CreateAcls", acls: [{ ...acl, operation: 4, permission: 3 }] })
  )
  for (let times = 0; times < 3; times++) {
    expect((await produce(peer, topic, batchOf(["v"]))).errorCode).toBe(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  }
  await vi.waitFor(() => expect(audit()).toHaveLength(4), IN_TIME)
  expect(audit()).toEqual([
    "audit: User:ANONYMOUS from 127.0.0.1: CreateTopics orders: done",
    "audit: User:ANONYMOUS from 127.0.0.1: IncrementalAlterConfigs topic orders (retention.ms): done",
    "audit: User:ANONYMOUS from 127.0.0.1: AlterUserScramCredentials alice: done",
    "audit: User:ANONYMOUS from 127.0.0.1 may not WRITE on TOPIC orders (Produce)"
  ])
  for (const secret of ["7654321", "salty-salt", "pass-word"]) expect(node.errors.join("\n")).not.toContain(secret)
})
