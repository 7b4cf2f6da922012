/** Without a cluster secret the peer port cannot enforce ACLs on the cluster resource, as Kafka's controller listener would. */
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { connect } from "@chronik-effect/client/connection/Connection.ts"
import { CreateAclsApi } from "@chronik-effect/core/protocol/messages/30_CreateAcls.ts"
import { Operation, PatternType, Permission, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { defaultNodeConfig } from "@chronik-effect/server/config/NodeConfig.ts"
import { Effect } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { startCluster } from "../../packages/server/src/Cluster.ts"
import { freePort } from "../support/BrokerProcess.ts"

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
  const dataDir = mkdtempSync(join(tmpdir(), "chronik-open-peers-"))
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }))
  const peers = [{ node: defaultNodeConfig.nodeId, host: "127.0.0.1", port: await freePort() }]
  const createAcls = async (superUsers: string) => {
    const node = await startCluster({
      ...defaultNodeConfig,
      ...{ dataDir, peers, peersWithoutSecret: true, kafkaPort: 0, logLevel: "error" },
      broker: new Map([
        ["authorizer.class.name", "standard"],
        ["allow.everyone.if.no.acl.found", "true"],
        ["super.users", superUsers]
      ])
    })
    const port = Number(node.bootstrap.split(":")[1])
    const asked = Effect.flatMap(connect({ host: "127.0.0.1", port, clientId: "t", timeoutMs: 10_000 }), (connection) =>
      connection.request(CreateAclsApi, { creations })
    )
    const { results } = await Effect.runPromise(Effect.scoped(asked)).finally(node.close)
    return results.map(({ errorMessage }) => errorMessage)
  }
  expect(await createAcls("User:admin")).toEqual([null, expect.stringContaining("--cluster-secret-file")])
  expect(await createAcls("User:ANONYMOUS")).toEqual([null, null])
  await expect(createAcls("User:admin")).rejects.toThrow("--cluster-secret-file")
})
