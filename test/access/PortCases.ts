/** How a node's settings reach its HTTP ports. Each case starts a node. `test/smoke/permissions.test.ts` runs them. */
import { once } from "node:events"
import { createServer } from "node:http"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { Context, Effect } from "effect"
import { expect, it } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"
import { basic, restAt } from "../registry/Rest.ts"
import { freePort, freePorts } from "../support/Ports.ts"
import { Peer } from "../support/raw/Peer.ts"
import { startNode } from "../support/Site.ts"
import { Fixture, SCHEMA, SECRET } from "./matrix/Fixture.ts"
import { aclOf, type Grant } from "./matrix/Grants.ts"

const HOST = "127.0.0.1"
const AUTHORIZER = { "authorizer.class.name": "standard" }

/** Starts a node with an admin key, and with one listener per protocol. */
async function start(protocols: ReadonlyArray<string>, config: Readonly<Record<string, string>>) {
  const port = await freePorts([0, 1, 2, 3])
  const listeners = protocols.map((protocol, at) => `${protocol}://${HOST}:${port + 2 + at}`).join()
  const registry = "schema.registry.enable" in config && { "schema.registry.port": port + 1 }
  const node = await startNode({
    config: { listeners, ...registry, ...config },
    admin: { host: HOST, port, exactly: true, key: Buffer.from("key") }
  })
  return { ...node, adminAddress: `${HOST}:${port}`, registryAddress: `${HOST}:${port + 1}` }
}

/** Starts a node with TLS. Its certificate is also that of the client `ann`. */
async function startWithTls(clientAuth: string) {
  const files = await signedCertificates([{ file: "ann", subject: "CN=ann", names: [HOST] }], 1)
  const [pem, ca] = [files.get("ann")!, files.get("ca.pem")!]
  const node = await start(["PLAINTEXT", "SSL"], {
    ...AUTHORIZER,
    "ssl.client.auth": clientAuth,
    "ssl.keystore.certificate.chain": pem,
    "ssl.keystore.key": pem,
    "ssl.truststore.certificates": ca,
    "schema.registry.enable": "true",
    "schema.registry.listener.name": "ssl"
  })
  return { ...node, ann: { ca, cert: pem, key: pem } }
}

async function certificatesIdentifyUsers(): Promise<void> {
  await using node = await startWithTls("required")
  const { ann } = node
  const byName = { ...ann, headers: { host: "example.com" }, checkServerIdentity: () => undefined }
  const responses = [
    await restAt(`https://${node.adminAddress}`, ann).send("GET /api/Status"),
    await restAt(`https://${node.adminAddress}`, { ca: ann.ca }).send("GET /api/Status"),
    await restAt(`https://${node.registryAddress}`, byName).send("GET /subjects/a/versions"),
    await restAt(`http://${node.registryAddress}`).send("GET /subjects/a/versions")
  ]
  expect(responses.map(({ status, body }) => `${status} ${body}`)).toEqual(
    [/^200 .*User:CN=ann/s, /^401 .*admin key/s, /^403 .*User:CN=ann lacks/, /^400 .*requires TLS/].map((pattern) =>
      expect.stringMatching(pattern)
    )
  )
}

async function certificatesNeedClientAuth(): Promise<void> {
  await using node = await startWithTls("none")
  const response = await restAt(`https://${node.adminAddress}`, node.ann).send("GET /api/Status")
  expect(response).toEqual({ status: 401, body: expect.stringContaining("admin key") })
}

async function openNodeServesAll(): Promise<void> {
  await using node = await start(["PLAINTEXT"], {})
  const key = restAt(`http://${node.adminAddress}`, { headers: { authorization: "Bearer key" } })
  await node.admin.createTopic({ topic: "a" })
  await node.admin.produce({ topic: "a", records: [{ value: SECRET }] })
  expect(await key.call("GET /api/Topics")).toMatchObject({ topics: [{ topic: "a" }] })
  expect((await key.send("GET /api/Records?topic=a&from=earliest")).body).toContain(SECRET)
  using peer = await Peer.connect(node.port)
  // The request passes the check of its group, and then fails for its member.
  const { errorMessage } = await peer.call(ShareFetchApi, 1, { groupId: "g", memberId: "" })
  expect(errorMessage).toContain("member id")
}

async function openRegistryChecksHost(): Promise<void> {
  await using node = await start(["PLAINTEXT"], { "schema.registry.enable": "true" })
  const from = (host: string) => restAt(`http://${node.registryAddress}`, { headers: { host } }).send("GET /")
  expect([await from("localhost"), await from("example.com")]).toMatchObject([
    { status: 200 },
    { status: 403, body: expect.stringContaining("Host header") }
  ])
}

async function externalRegistryNeedsCluster(): Promise<void> {
  const methods = new Set<string | undefined>()
  await using registry = createServer(({ method }, response) => {
    methods.add(method)
    response.writeHead(404, { connection: "close" }).end('{"error_code":40401,"message":"Not found."}')
  })
  const port = await freePort()
  await once(registry.listen(port, HOST), "listening")
  await using node = await start(["SASL_PLAINTEXT"], {
    ...AUTHORIZER,
    "sasl.jaas.config": 'user_guest="guest-secret"',
    "schema.registry.url": `http://${HOST}:${port}`
  })
  const guest = restAt(`http://${node.adminAddress}`, {
    ...basic("guest"),
    headers: { "content-type": "application/json" }
  })
  const inputs = {
    Subject: {},
    CheckSchema: { schema: SCHEMA },
    RegisterSchema: { schema: SCHEMA },
    SetCompatibility: { compatibility: "NONE" },
    DeleteSchemaVersion: { version: 1 },
    DeleteSubject: {}
  }
  const allowedAfter = async (grant: Grant): Promise<string> => {
    const acls = [aclOf(grant, new Fixture(undefined as never))]
    await Effect.runPromise(Context.get(node.services, MetadataStore).propose({ _tag: "CreateAcls", acls }))
    const allowed: Array<string> = []
    for (const [tag, input] of Object.entries(inputs)) {
      const { status, body } = await guest.send(`POST /api/${tag}`, { subject: "a", ...input })
      if (status === 403) expect(body).toContain("on the cluster")
      else allowed.push(tag)
    }
    return allowed.join()
  }
  expect([await allowedAfter("CREATE cluster"), methods.size]).toEqual(["", 0])
  expect(await allowedAfter("DESCRIBE cluster")).toBe("Subject,CheckSchema")
  expect(await allowedAfter("ALTER cluster")).toBe(Object.keys(inputs).join())
  expect(methods).toEqual(new Set(["GET", "POST", "PUT", "DELETE"]))
}

export function portCases(): void {
  it("a certificate identifies a user at the admin port, and at the registry's listener", certificatesIdentifyUsers)
  it("a certificate identifies no user if the listener asks for none", certificatesNeedClientAuth)
  it("a node without an authorizer checks no request, and the admin key shows everything", openNodeServesAll)
  it("a registry without logins rejects a foreign host name", openRegistryChecksHost)
  it("a user needs the cluster's permissions for an external registry", externalRegistryNeedsCluster)
}
