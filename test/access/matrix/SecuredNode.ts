/** A node with an authorizer, an admin key and a schema registry. Its users are `root`, a super user, and `guest`. */
import { Agent } from "node:http"
import { errorName } from "@chronik-effect/core/model/ErrorCode.ts"
import { apis, type KnownApi } from "@chronik-effect/core/protocol/ApiKeys.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { type PrivateApi, privateApis } from "@chronik-effect/core/protocol/private/PrivateApis.ts"
import { RegistryPort } from "@chronik-effect/server/network/RegistryPort.ts"
import { Context } from "effect"
import { expect, vi } from "vitest"
import { basic, restAt } from "../../registry/Rest.ts"
import { openNode } from "../../support/OpenNode.ts"
import { freePorts } from "../../support/Ports.ts"
import { Peer } from "../../support/raw/Peer.ts"
import { IN_TIME } from "../../support/Time.ts"

export type ApiName = (KnownApi | PrivateApi)["name"]
type Named<Name> = Extract<KnownApi | PrivateApi, { name: Name }>
export type RequestOf<Name> = Named<Name> extends Api<infer Req, unknown> ? Partially<Req> : never
export type ResponseOf<Name> = Named<Name> extends Api<unknown, infer Res> ? Res : never
export type Call = <Name extends ApiName>(
  name: Name,
  request: RequestOf<Name>,
  version?: number
) => Promise<ResponseOf<Name>>
export type SecuredNode = Awaited<ReturnType<typeof startSecuredNode>>

export const ADMIN_KEY = "the-admin-key-of-this-test"
export const METRICS_KEY = "the-metrics-key"

export const apiNamed = (name: ApiName): Api =>
  [...apis.values(), ...privateApis.values()].find((api) => api.name === name)!

/** Returns the names of the distinct errors anywhere in a response. */
export const errorsIn = (response: unknown): ReadonlyArray<string> => {
  if (typeof response !== "object" || response === null || response instanceof Uint8Array) return []
  const all = Object.entries(response).flatMap(([key, value]) =>
    /errorCode$/i.test(key) && value !== 0 ? [errorName(value)] : errorsIn(value)
  )
  return [...new Set(all)]
}

/** Returns a response as JSON, with its bytes as text. */
export const textOf = (response: unknown): string =>
  JSON.stringify(response, function (key, value) {
    return this[key] instanceof Uint8Array ? Buffer.from(this[key]).toString("latin1") : value
  })

const CONFIG = {
  "sasl.jaas.config": 'required user_root="root-secret" user_guest="guest-secret";',
  "authorizer.class.name": "standard",
  "super.users": "User:root",
  "delegation.token.secret.key": "key",
  "schema.registry.enable": "true",
  "group.initial.rebalance.delay.ms": "0",
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1"
}

export const startSecuredNode = async (overrides?: Context.Context<never>) => {
  const port = await freePorts([0, 1, 2])
  const ports = { listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`, "schema.registry.port": String(port + 1) }
  const admin = {
    host: "127.0.0.1",
    port: port + 2,
    exactly: true,
    key: Buffer.from(ADMIN_KEY),
    metricsKey: Buffer.from(METRICS_KEY)
  }
  const node = await openNode({ ...CONFIG, ...ports }, "error", overrides, { admin })
  const agent = new Agent({ keepAlive: true })
  const peers: Array<Peer> = []
  /** Opens a connection. Its calls use the latest version by default. */
  const connect = async (user?: string): Promise<Call> => {
    const peer = await Peer.connect(node.port)
    peers.push(peer)
    const call: Call = (name, request, version = apiNamed(name).maxVersion) =>
      peer.call(apiNamed(name), version, request as never) as never
    if (user === undefined) return call
    await call("SaslHandshake", { mechanism: "PLAIN" })
    expect(errorsIn(await call("SaslAuthenticate", { authBytes: Buffer.from(`\0${user}\0${user}-secret`) }))).toEqual(
      []
    )
    return call
  }
  const root = await connect("root")
  // The coordinators create and load their topics on the first request.
  const probe = async () => [
    await root("FindCoordinator", { keyType: 0, coordinatorKeys: ["first"] }),
    await root("FindCoordinator", { keyType: 1, coordinatorKeys: ["first"] }),
    await root("OffsetFetch", { groups: [{ groupId: "first", topics: null }] }),
    await root("InitProducerId", { transactionalId: "first", transactionTimeoutMs: 1_000 })
  ]
  await vi.waitFor(async () => expect(errorsIn(await probe())).toEqual([]), IN_TIME)
  const adminUrl = `http://127.0.0.1:${node.report.admin!.port}`
  const adminWith = (authorization: string) =>
    restAt(adminUrl, { agent, headers: { authorization, "content-type": "application/json" } })
  return {
    ...node,
    connect,
    root,
    guest: await connect("guest"),
    registryAs: (user?: string) =>
      restAt(Context.get(node.services, RegistryPort)!.url, { agent, ...(user !== undefined && basic(user)) }),
    adminUrl,
    adminWith,
    adminAs: (user: string) => adminWith(`Basic ${btoa(`${user}:${user}-secret`)}`),
    close: async () => {
      agent.destroy()
      for (const peer of peers) peer[Symbol.dispose]()
      await node[Symbol.asyncDispose]()
      expect(node.errors).toEqual([])
    }
  }
}
