/**
 * How nodes of an older release, which have no tunnels (`NodeClient`), log in at each other's Kafka listeners: by a name that no user can have, and a password that follows from the
 * secret that they share. What they ask for there is what operators ask for at the admin port, which has a key of its own.
 */
import { NODE, type Principal } from "@chronik-effect/core/security/Principal.ts"
import type { ClientLogin } from "../client/kafka/ClientLogin.ts"
import { hmac } from "../io/Secret.ts"

/** No login of a client leads to it, and authorizers allow it everything. */
export const nodePrincipal = (nodeId: number): Principal => ({ type: NODE, name: String(nodeId), token: false })

/** With a blank at the beginning: names of users have none there. */
export const NODE_NAME = " node"

export const nodeLogin = (clusterSecret: Uint8Array): ClientLogin => ({
  user: NODE_NAME,
  password: Buffer.from(hmac("sha256", clusterSecret, "kafka listener")).toString("base64"),
  mechanism: "SCRAM-SHA-256"
})
