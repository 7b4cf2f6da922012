/** Without a cluster secret the peer port cannot enforce ACLs on the cluster resource, as Kafka's controller listener would. */
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { CreateAclsApi } from "@chronik-effect/core/protocol/messages/30_CreateAcls.ts"
import { Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Effect } from "effect"
import { expect, it } from "vitest"
import { freePort } from "../support/BrokerProcess.ts"
import { Site } from "../support/Site.ts"

const creations = [ResourceType.TOPIC, ResourceType.CLUSTER].map((resourceType) => ({
  resourceType,
  resourceName: "kafka-cluster",
  resourcePatternType: PatternType.LITERAL,
  principal: "User:alice",
  host: "*",
  operation: Operation.ALTER,
  permissionType: Permission.ALLOW
}))

it("rejects an ACL on the cluster, and a start with one, unless anonymous clients are super users", async () => {
  await using site = new Site()
  const peers = [{ node: 1, host: "127.0.0.1", port: await freePort() }]
  const createAcls = async (superUsers: string) => {
    const config = {
      "authorizer.class.name": "standard",
      "allow.everyone.if.no.acl.found": true,
      "super.users": superUsers
    }
    const { port } = await site.start({ peers, peersWithoutSecret: true, admin: undefined, logLevel: "error", config })
    const asked = Effect.flatMap(connect({ host: "127.0.0.1", port, clientId: "t", timeoutMs: 10_000 }), (connection) =>
      connection.request(CreateAclsApi, { creations })
    )
    const { results } = await Effect.runPromise(Effect.scoped(asked)).finally(() => site.shutDown())
    return results.map(({ errorMessage }) => errorMessage)
  }
  expect(await createAcls("User:admin")).toEqual([null, expect.stringContaining("--cluster-secret-file")])
  expect(await createAcls("User:ANONYMOUS")).toEqual([null, null])
  await expect(createAcls("User:admin")).rejects.toThrow("--cluster-secret-file")
})
