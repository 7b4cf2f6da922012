import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { MetadataApi } from "@chronik-effect/core/protocol/messages/03_Metadata.ts"
import { expect, it } from "vitest"
import { DevCluster, PATIENCE_MS } from "../support/cluster/DevCluster.ts"
import { Peer } from "../support/raw/Peer.ts"

/** A resource without ACLs is open to all, so a topic's first ACL restricts it. */
const CONFIG = { "authorizer.class.name": "standard", "allow.everyone.if.no.acl.found": "true" }

it(
  "an ACL applies on every node, also after a node restarts",
  async () => {
    const cluster = await DevCluster.start({ config: CONFIG })
    const errorAt = async (node: number): Promise<number> => {
      using peer = await Peer.connect(cluster.port + node - 1)
      const { topics } = await peer.call(MetadataApi, 12, { topics: [{ name: "closed" }] })
      return topics[0]!.errorCode
    }
    try {
      expect((await cluster.run("topic", "create", "closed")).code).toBe(0)
      expect(await Promise.all([1, 2, 3].map(errorAt))).toEqual([0, 0, 0])
      const added = await cluster.run("acl", "add", "somebody", "read", "--topic", "closed")
      expect([added.code, added.stderr]).toEqual([0, expect.stringContaining("the first ACL for topic closed")])
      const rejected = ErrorCode.TOPIC_AUTHORIZATION_FAILED
      expect(await Promise.all([1, 2, 3].map(errorAt))).toEqual([rejected, rejected, rejected])
      expect((await cluster.order("restart", 2)).code).toBe(0)
      await cluster.statusWhere(({ healthy }) => healthy)
      expect(await errorAt(2)).toBe(rejected)
    } finally {
      await cluster.dispose()
    }
  },
  PATIENCE_MS
)
