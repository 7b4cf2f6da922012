/** A chain is trusted if any entry of the trust store verifies it: in any order, in both directions and with both versions of TLS. */

import { X509Certificate } from "node:crypto"
import { once } from "node:events"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { createServer as createHttpServer } from "node:http"
import { createServer as createHttpsServer } from "node:https"
import { type AddressInfo, connect as connectPlain, createServer as createPlainServer, type Server } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { text } from "node:stream/consumers"
import tls, { type ConnectionOptions, type SecureVersion } from "node:tls"
import { openClients } from "@chronik-effect/admin/NodeClient.ts"
import { makeConnections } from "@chronik-effect/platform/http/HttpConnections.ts"
import { httpCall, keepAliveAgent } from "@chronik-effect/platform/http/HttpPool.ts"
import { type ClientTls, connectSocket } from "@chronik-effect/platform/net/NetClient.ts"
import { listen } from "@chronik-effect/server/io/net/Net.ts"
import { anchorsOf, identityOf } from "@chronik-effect/server/io/tls/Pem.ts"
import { trustedCertificateOf } from "@chronik-effect/server/io/tls/SecuredSocket.ts"
import { type ClientCertificates, makeTlsServer } from "@chronik-effect/server/io/tls/TlsServer.ts"
import { Effect, Exit, Scope } from "effect"
import { beforeAll, describe, expect, it, onTestFinished, vi } from "vitest"
import { freePort } from "../support/BrokerProcess.ts"
import { ANY_PORT, startNode } from "../support/Site.ts"
import { authority, chained, distrusted, fromKeytool, type Issued, leaf, pemOf, type Wanted } from "./Issuer.ts"

const VERSIONS = ["TLSv1.2", "TLSv1.3"] as const
const TRUSTED = "trusted"
/** The code depends on the version of Node. */
const NO_CA = /^INVALID_(CA|PURPOSE)$/
const FORGED = "CERT_SIGNATURE_FAILURE"

const portOf = async (server: Server): Promise<number> => {
  await once(server.listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => void server.close())
  return (server.address() as AddressInfo).port
}

interface Listener {
  readonly clients?: ClientCertificates
  readonly own?: Issued
}

/** Runs after each of a client's TLS records. */
type Between = (records: number) => Promise<unknown> | undefined

/** Passes a client's records on one at a time, so that the listener gets each in a read of its own. */
const relay = (port: number, between: Between): Promise<number> =>
  portOf(
    createPlainServer(async (client) => {
      const server = connectPlain({ port, host: "127.0.0.1", noDelay: true })
      server.on("error", () => client.destroy()).pipe(client)
      let records = 0
      let rest = Buffer.alloc(0)
      const forward = async () => {
        for await (const chunk of client) {
          for (rest = Buffer.concat([rest, chunk]); rest.length >= 5 && rest.length >= 5 + rest.readUInt16BE(3);) {
            const size = 5 + rest.readUInt16BE(3)
            await new Promise((resolve) => server.write(rest.subarray(0, size), resolve))
            rest = rest.subarray(size)
            for (let turn = 0; turn < 3; turn++) await new Promise(setImmediate)
            await between(++records)
          }
        }
      }
      // The listener reports why a connection broke.
      await Promise.allSettled([forward()])
      server.end()
    })
  )

/** Listeners share their default certificate, because it is costly to make. */
let nodeLeaf: Issued
let report: (verdict: string) => void
const rejected = (message: string) => report(/rejected: (\w+)/.exec(message)?.[1] ?? message)

/** Returns a function that connects. Its `verdict` is the subject that the listener saw, or the code of its rejection. */
async function listener(store: () => string, { clients = "requested", own = nodeLeaf }: Listener = {}) {
  const read = () => ({ ...own, ca: anchorsOf(store()) })
  const server = makeTlsServer({ read, generation: store, clients, warn: rejected })
  const scope = Scope.makeUnsafe()
  onTestFinished(() => Effect.runPromise(Scope.close(scope, Exit.void)))
  const { port, accept } = await Effect.runPromise(Scope.provide(listen({ host: "127.0.0.1", port: 0 }), scope))
  accept((plain) => {
    const socket = server.secure(plain)
    let seen = ""
    socket.start({
      target: () => new Uint8Array(1),
      onSecured: ({ subject }) => (seen = subject ?? "anonymous"),
      // The verdict waits for a request, which shows that the connection is usable.
      onRead: () => {
        report(seen)
        socket.endWriting()
        return true
      },
      onHandshakeFailed: (reason) => reason && rejected(reason),
      onEnd: () => socket.destroy(),
      onClose: () => {}
    })
  }, expect.unreachable)
  return async (options: ConnectionOptions, between?: Between) => {
    const target = between === undefined ? port : await relay(port, between)
    const verdict = new Promise<string>((resolve) => (report = resolve))
    const seen: { session?: Buffer; isResumed?: boolean } = {}
    const client = tls.connect(target, "127.0.0.1", { ca: own.cert, ...options }, () => {
      seen.isResumed = client.isSessionReused()
      client.write("?")
    })
    // The listener reports why a connection broke.
    client.on("error", () => {}).on("session", (session) => (seen.session = session))
    await new Promise((resolve) => client.resume().on("close", resolve))
    return { verdict: await verdict, ...seen }
  }
}

/** Returns `TRUSTED`, or the code of the error with which our client rejects the server. */
const dial = (port: number, trust: ClientTls): Promise<string> =>
  connectSocket({ host: "127.0.0.1", port, timeoutMs: 60_000, tls: trust }, { data: () => {}, closed: () => {} }).pipe(
    Effect.tap(({ close }) => Effect.sync(close)),
    Effect.match({ onSuccess: () => TRUSTED, onFailure: ({ code }) => code }),
    Effect.runPromise
  )

const serve = (own: Issued, maxVersion: SecureVersion = "TLSv1.3") =>
  portOf(
    createHttpsServer({ ...own, maxVersion }, (_, response) => response.setHeader("connection", "close").end("ok"))
  )

const orders = <A>(all: ReadonlyArray<A>): Array<Array<A>> =>
  all.length === 0 ? [[]] : all.flatMap((one, i) => orders(all.toSpliced(i, 1)).map((rest) => [one, ...rest]))

/** Expects each peer's verdict for every order of the store, as a client and as a server. */
async function expectVerdicts(entries: ReadonlyArray<Issued>, ...peers: ReadonlyArray<readonly [Issued, string]>) {
  let store = pemOf(...entries)
  const connect = await listener(() => store)
  for (const [peer, expected] of peers) {
    const { subject } = new X509Certificate(peer.cert)
    for (const maxVersion of VERSIONS) {
      const port = await serve(peer, maxVersion)
      for (const order of orders(entries)) {
        store = pemOf(...order)
        const { verdict } = await connect({ ...peer, maxVersion })
        const verdicts = [verdict === subject ? TRUSTED : verdict, await dial(port, { authorities: store })]
        const place = `${subject} with ${maxVersion} and the entries ${order.map((one) => entries.indexOf(one))}`
        expect(verdicts, place).toEqual([
          expect.stringMatching(`^(${expected})$`),
          expect.stringMatching(`^(${expected})$`)
        ])
      }
    }
  }
}

const trusted = (...peers: ReadonlyArray<Issued>) => peers.map((peer) => [peer, TRUSTED] as const)

describe("a trust store", { tags: ["openssl"] }, () => {
  let old: Issued
  let renewed: Issued
  /** The store in which OpenSSL finds the wrong CA for `ann`. */
  let both: string
  let ann: Issued
  let bob: Issued
  /** It is from a third CA of the same name. */
  let forged: Issued
  beforeAll(() => {
    old = authority("ca")
    renewed = authority("ca")
    both = pemOf(old, renewed)
    ann = leaf("ann", { by: renewed })
    bob = leaf("bob", { by: old })
    forged = leaf("ann", { by: authority("ca") })
    nodeLeaf = leaf("node")
  })

  describe("trusts", () => {
    it("each of three CAs with one subject", async () => {
      const all = [old, renewed, authority("ca")]
      await expectVerdicts(all, ...trusted(...all.flatMap((by) => [leaf("a", { by }), chained(leaf("b", { by }), by)])))
    })

    it("a mix of key types", async () => {
      const [rsa, renewedRsa] = [authority("ca", { algorithm: "rsa" }), authority("ca", { algorithm: "rsa" })]
      const types = ["ec", "rsa", "pss", "ed25519"] as const
      const leaves = types.map((algorithm) => leaf(algorithm, { by: renewedRsa, algorithm }))
      await expectVerdicts([old, rsa, renewedRsa], ...trusted(leaf("a", { by: old }), ...leaves))
      await expectVerdicts(
        [old, renewed],
        ...trusted(...types.map((algorithm) => leaf(algorithm, { by: renewed, algorithm })))
      )
      for (const algorithm of [...types, "p384"] as const) {
        const connect = await listener(() => both, { own: leaf("node", { algorithm }) })
        expect((await connect(ann)).verdict, algorithm).toBe("CN=ann")
      }
    })

    it("self-signed certificates from keytool with one name", { tags: ["java"] }, async () => {
      const all = [fromKeytool("alice", "EC"), fromKeytool("alice", "EC"), fromKeytool("alice", "RSA")]
      await expectVerdicts(
        all,
        ...trusted(...all),
        [fromKeytool("alice", "EC"), "DEPTH_ZERO_SELF_SIGNED_CERT"],
        [leaf("admin", { by: all[1]! }), "INVALID_CA|INVALID_PURPOSE"]
      )
    })

    it("intermediate CAs with one subject, whether the store or the peer has them", async () => {
      const [first, second] = [authority("team", { by: old }), authority("team", { by: old })]
      const [a, b] = [leaf("a", { by: first }), leaf("b", { by: second })]
      await expectVerdicts([first, second], ...trusted(a, b, chained(b, second)))
      await expectVerdicts([old, first], ...trusted(a, chained(b, second)), [b, FORGED])
      await expectVerdicts([old, renewed], ...trusted(chained(a, first)))
    })

    it("a valid entry beside an expired one", async () => {
      const expired = authority("ca", { isExpired: true })
      const sameKey = authority("ca", { keyOf: renewed, isExpired: true })
      await expectVerdicts(
        [expired, sameKey, renewed],
        [ann, TRUSTED],
        [leaf("a", { by: expired }), "CERT_HAS_EXPIRED"]
      )
    })

    it("a peer's own certificate, but no other one from its CA", async () => {
      const sibling = leaf("ann", { by: renewed })
      await expectVerdicts([ann], ...trusted(ann, chained(ann, renewed)), [sibling, "UNABLE_TO_VERIFY_LEAF_SIGNATURE"])
    })

    it("a chain that exceeds one TLS record", async () => {
      const large = leaf("large", { by: renewed, extensions: [`nsComment=${"x".repeat(20_000)}`] })
      await expectVerdicts([old, renewed], [large, TRUSTED])
    })
  })

  describe("with two CAs of one name rejects", () => {
    const rejects = (peer: Issued, code: string) => expectVerdicts([old, renewed], [peer, code])
    const below = (wanted: Wanted) => {
      const team = authority("team", { by: renewed, ...wanted })
      return chained(leaf("a", { by: team }), team)
    }

    it("an unknown CA", () => rejects(leaf("a", { by: authority("other") }), "UNABLE_TO_VERIFY_LEAF_SIGNATURE"))

    it("a third CA of that name, and a forged certificate that comes with a real intermediate CA", async () => {
      const forger = authority("ca")
      await rejects(leaf("ann", { by: forger }), FORGED)
      await rejects(chained(leaf("ann", { by: forger }), forger), FORGED)
      await rejects(chained(leaf("ann", { by: forger }), renewed), FORGED)
      await rejects(leaf("ca"), "DEPTH_ZERO_SELF_SIGNED_CERT")
      await rejects(chained(leaf("ann", { by: authority("team") }), authority("team", { by: renewed })), FORGED)
    })

    it("an expired certificate or intermediate CA", async () => {
      await rejects(leaf("a", { by: renewed, isExpired: true }), "CERT_HAS_EXPIRED")
      await rejects(below({ isExpired: true }), "CERT_HAS_EXPIRED")
    })

    it("another purpose, even if the certificate is in the store", async () => {
      const signer = leaf("a", { by: renewed, extensions: ["extendedKeyUsage=codeSigning"] })
      await rejects(signer, "INVALID_PURPOSE")
      await rejects(below({ extensions: ["extendedKeyUsage=codeSigning"] }), "INVALID_PURPOSE")
      await expectVerdicts([signer], [signer, "INVALID_PURPOSE|UNABLE_TO_VERIFY_LEAF_SIGNATURE"])
    })

    it("the purpose of the other direction", async () => {
      const only = (purpose: string) => leaf("a", { by: renewed, extensions: [`extendedKeyUsage=${purpose}`] })
      const connect = await listener(() => both)
      const verdictsOf = async (peer: Issued) => [
        (await connect(peer)).verdict,
        await dial(await serve(peer), { authorities: both })
      ]
      expect(await verdictsOf(only("clientAuth"))).toEqual(["CN=a", "INVALID_PURPOSE"])
      expect(await verdictsOf(only("serverAuth"))).toEqual(["INVALID_PURPOSE", TRUSTED])
    })

    it("an issuer that is no CA, even if it is in the store", async () => {
      const admin = chained(leaf("admin", { by: ann }), ann)
      await rejects(admin, "INVALID_PURPOSE")
      await expectVerdicts([old, renewed, ann], [admin, "INVALID_CA|INVALID_PURPOSE"])
    })

    it("a chain that violates its CA's path length or name constraints", async () => {
      const short = authority("ca", { extensions: ["basicConstraints=critical,CA:true,pathlen:0"] })
      await expectVerdicts([old, short], [below({ by: short }), "PATH_LENGTH_EXCEEDED"])
      const within = (range: string) =>
        authority("ca", { extensions: [`nameConstraints=critical,permitted;IP:${range}/255.0.0.0`] })
      const [wrong, right] = [within("10.0.0.0"), within("127.0.0.0")]
      // Node has no code for a violated name constraint.
      await expectVerdicts(
        [wrong, right],
        [leaf("a", { by: wrong }), "UNSPECIFIED"],
        [leaf("b", { by: right }), TRUSTED]
      )
    })

    it("an intermediate CA that the store distrusts", async () => {
      const team = authority("team", { by: renewed })
      const peer = chained(leaf("a", { by: team }), team)
      await expectVerdicts([old, renewed], [peer, TRUSTED])
      await expectVerdicts([old, renewed, distrusted(team)], [peer, "INVALID_PURPOSE"])
    })

    it("a forged certificate, although two entries have signed each other", async () => {
      const [a, b] = [authority("a"), authority("b")]
      const cycle = [authority("a", { by: b, keyOf: a }), authority("b", { by: a, keyOf: b })]
      await expectVerdicts(cycle, [leaf("ann", { by: authority("a") }), FORGED])
    })

    it("another host name", async () => {
      const port = await serve(chained(leaf("a", { by: renewed, extensions: ["subjectAltName=DNS:a.test"] }), renewed))
      const names = [{}, { servername: "ca" }, { servername: "a.test" }, { anyName: true }]
      const verdicts = await Promise.all(names.map((name) => dial(port, { authorities: both, ...name })))
      expect(verdicts).toEqual(["ERR_TLS_CERT_ALTNAME_INVALID", "ERR_TLS_CERT_ALTNAME_INVALID", TRUSTED, TRUSTED])
    })
  })

  describe("of a listener", () => {
    it.each([
      ["required", "it presented no certificate, but this listener requires one", FORGED],
      ["requested", "anonymous", FORGED],
      ["optional", "anonymous", "anonymous"]
    ] as const)("applies if certificates are %s", async (clients, withoutCertificate, withForged) => {
      const connect = await listener(() => both, { clients })
      for (const maxVersion of VERSIONS) {
        expect((await connect({ ...ann, maxVersion })).verdict).toBe("CN=ann")
        expect((await connect({ maxVersion })).verdict).toBe(withoutCertificate)
      }
      expect((await connect(forged)).verdict).toBe(withForged)
    })

    it.each(VERSIONS)("resumes a %s session only if it asks for no certificate", async (maxVersion) => {
      const peer = { ...bob, maxVersion }
      for (const clients of ["none", "optional", "requested", "required"] as const) {
        const connect = await listener(() => pemOf(old), { clients })
        const { isResumed } = await connect({ ...peer, session: (await connect(peer)).session })
        expect([clients, isResumed]).toEqual([clients, clients === "none"])
      }
    })

    it.each(VERSIONS)("serves a client that offers its %s session, until its CA is removed", async (maxVersion) => {
      let store = both
      const connect = await listener(() => store, { clients: "required" })
      const peer = { ...bob, maxVersion }
      expect(await connect({ ...peer, session: (await connect(peer)).session })).toMatchObject({
        verdict: "CN=bob",
        isResumed: false
      })
      const team = authority("team", { by: renewed })
      const carol = { ...chained(leaf("carol", { by: team }), team), maxVersion }
      let session: Buffer | undefined
      for (let i = 0; i < 3; i++) {
        const result = await connect({ ...carol, session })
        expect(result.verdict).toBe("CN=carol")
        session = result.session
      }
      store = pemOf(old)
      expect((await connect({ ...carol, session })).verdict).toBe(FORGED)
      expect((await connect({ ...peer, session: (await connect(peer)).session })).isResumed).toBe(false)
    })
  })

  it.each(VERSIONS)("applies if a handshake with %s arrives in pieces", async (maxVersion) => {
    const [first, second] = [authority("ca", { algorithm: "rsa" }), authority("ca", { algorithm: "rsa" })]
    const connect = await listener(() => pemOf(first, second, old, renewed))
    const verdictOf = async (by: Issued) =>
      (await connect({ ...leaf("ann", { by }), maxVersion }, () => undefined)).verdict
    for (const by of [first, second, old, renewed]) expect(await verdictOf(by)).toBe("CN=ann")
    expect(await verdictOf(authority("ca"))).toBe(FORGED)
    expect(Object.hasOwn(tls.TLSSocket.prototype, "on")).toBe(false)
  })

  it("does not return to an earlier store when a handshake from that time ends", async () => {
    let store = both
    const own = leaf("node")
    const server = makeTlsServer({
      read: () => ({ ...own, ca: anchorsOf(store) }),
      generation: () => store,
      clients: "optional",
      warn: expect.unreachable
    })
    const reply = (socket: tls.TLSSocket) => socket.on("error", () => {}).end(`${socket.authorized}`)
    const port = await portOf(createPlainServer((plain) => server.wrap(plain, reply)))
    const isTrusted = (peer: Issued, at = port) => text(tls.connect(at, "127.0.0.1", { ...peer, ca: own.cert }))
    const removeOld = async (records: number) => {
      if (records !== 1) return
      store = pemOf(renewed)
      server.settings()
    }
    expect(await isTrusted(ann, await relay(port, removeOld))).toBe("true")
    expect([await isTrusted(bob), await isTrusted(ann)]).toEqual(["false", "true"])
  })

  it("ends a handshake although two entries have signed each other", async () => {
    for (const make of [authority, leaf]) {
      const [a, b] = [make("a"), make("b")]
      const cycle = pemOf(make("a", { by: b, keyOf: a }), make("b", { by: a, keyOf: b }))
      const peer = leaf("ann", { by: a })
      expect(await dial(await serve(peer), { authorities: cycle })).toMatch(
        make === leaf ? NO_CA : "UNABLE_TO_GET_ISSUER_CERT"
      )
      const connect = await listener(() => cycle)
      expect((await connect(peer)).verdict).toMatch(make === leaf ? NO_CA : "CN=ann")
    }
  })

  it("does not let a renegotiation replace a trusted certificate", async () => {
    const server = makeTlsServer({
      read: () => ({ ...ann, ca: old.cert }),
      clients: "optional",
      warn: expect.unreachable
    })
    const secured = Promise.withResolvers<tls.TLSSocket>()
    const port = await portOf(createPlainServer((plain) => server.wrap(plain, secured.resolve)))
    const client = tls.connect(port, "127.0.0.1", { ...bob, ca: renewed.cert, maxVersion: "TLSv1.2" })
    onTestFinished(() => void client.destroy())
    await once(client, "secureConnect")
    const socket = (await secured.promise).on("error", () => {}).resume()
    await new Promise((resolve, reject) => client.on("error", reject).renegotiate({}, resolve))
    // Node's client cannot change its certificate, so the socket only reports another one.
    const other = { raw: new X509Certificate(leaf("root").cert).raw } as tls.DetailedPeerCertificate
    vi.spyOn(socket, "getPeerCertificate").mockReturnValue(other)
    expect(new X509Certificate(trustedCertificateOf(socket)!).subject).toBe("CN=bob")
  })

  it("causes one more check per entry that has signed the chain, and none if OpenSSL accepts it at once", async () => {
    const store = pemOf(old, ...Array.from({ length: 20 }, () => authority("ca")), renewed)
    const connect = await listener(() => store)
    const contexts = vi.spyOn(tls, "createSecureContext")
    onTestFinished(() => contexts.mockRestore())
    const checksFor = async (peer: Issued) => {
      contexts.mockClear()
      const { verdict } = await connect(peer)
      return [verdict, contexts.mock.calls.filter(([options]) => options?.allowPartialTrustChain).length]
    }
    const chainOf = (length: number) => {
      const issuers = [renewed]
      while (issuers.length < length) issuers.unshift(authority(`level${issuers.length}`, { by: issuers[0]! }))
      return chained(leaf("deep", { by: issuers[0]! }), ...issuers.slice(0, -1))
    }
    expect(await checksFor(bob)).toEqual(["CN=bob", 0])
    expect(await checksFor(ann)).toEqual(["CN=ann", 1])
    expect(await checksFor(forged)).toEqual([FORGED, 0])
    expect(await checksFor(chainOf(10))).toEqual(["CN=deep", 1])
    expect(await checksFor(chainOf(11))).toEqual([FORGED, 0])
  })

  it.each(VERSIONS)("applies to HTTP calls with %s, also when an agent would resume a session", async (version) => {
    const origin = `https://127.0.0.1:${await serve(ann, version)}`
    const agent = keepAliveAgent(origin)
    onTestFinished(() => agent.destroy())
    const call = (trust: ClientTls) =>
      httpCall({
        origin,
        path: "/",
        method: "GET",
        headers: {},
        tls: trust,
        agent,
        timeoutMs: 60_000,
        responseBytesMax: 9
      }).pipe(Effect.match({ onSuccess: ({ body }) => body, onFailure: ({ code }) => code }), Effect.runPromise)
    for (const keepsDefaults of [false, false, true, true])
      expect(await call({ authorities: both, keepsDefaults })).toBe("ok")
    expect(await call({ authorities: old.cert })).toBe(FORGED)
  })

  it("applies to the admin and registry ports, and to their clients", async () => {
    const directory = mkdtempSync(join(tmpdir(), "trust-store-"))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const own = leaf("node", { by: renewed })
    writeFileSync(join(directory, "own.pem"), own.cert + own.key)
    writeFileSync(join(directory, "ca.pem"), both)
    const node = await startNode({
      admin: { ...ANY_PORT, key: Buffer.from("key") },
      config: {
        listeners: "SSL://127.0.0.1:0",
        "ssl.client.auth": "required",
        "schema.registry.enable": "true",
        "schema.registry.port": `${await freePort()}`,
        "ssl.keystore.location": join(directory, "own.pem"),
        "ssl.truststore.location": join(directory, "ca.pem")
      }
    })
    onTestFinished(() => node.close())
    const get = (origin: string, path: string, peer: Issued) =>
      httpCall({
        origin,
        path,
        method: "GET",
        headers: {},
        tls: { ...peer, authorities: both },
        timeoutMs: 60_000,
        responseBytesMax: 1e6
      }).pipe(Effect.match({ onSuccess: ({ body }) => body, onFailure: ({ code }) => code }), Effect.runPromise)
    const [admin, registry] = [`https://127.0.0.1:${node.report.admin!.port}`, node.report.schemaRegistryUrl!]
    expect(await get(admin, "/api/Status", ann)).toContain('"principal":"User:CN=ann"')
    expect(await get(admin, "/api/Status", forged)).toContain("requires its admin key")
    expect(await get(registry, "/subjects", ann)).toBe("[]")
    expect(await get(registry, "/subjects", forged)).toMatch(/ECONNRESET|EPIPE/)
    const clients = openClients({ authorities: both, keepsDefaults: true })
    onTestFinished(clients.close)
    await expect(clients.connect({ address: admin, key: "key" }).users()).resolves.toEqual([])
  })

  it("applies to transfers, with and without a proxy", async () => {
    const port = await serve(ann)
    const proxy = createHttpServer().on("connect", (_, socket) => {
      socket.write("HTTP/1.1 200 OK\r\n\r\n")
      const server = connectPlain(port, "127.0.0.1")
      socket
        .on("error", () => server.destroy())
        .pipe(server.on("error", () => socket.destroy()))
        .pipe(socket)
    })
    for (const via of [undefined, new URL(`http://127.0.0.1:${await portOf(proxy)}`)]) {
      const statusWith = async (ca: string, host = "127.0.0.1") => {
        const { request, close } = makeConnections(ca)
        onTestFinished(close)
        const outgoing = { origin: `https://${host}:${port}`, path: "/", method: "GET", headers: {}, proxy: via }
        const [response] = await once(request(outgoing).end(), "response")
        return response.resume().statusCode
      }
      expect(await statusWith(both)).toBe(200)
      await expect(statusWith(old.cert)).rejects.toMatchObject({ code: FORGED })
      await expect(statusWith("")).rejects.toMatchObject({ code: "UNABLE_TO_VERIFY_LEAF_SIGNATURE" })
      await expect(statusWith(both, "localhost")).rejects.toMatchObject({ code: "ERR_TLS_CERT_ALTNAME_INVALID" })
    }
  })
})

it("presents the issuer that has signed the certificate, if the key store has two of that name", {
  tags: ["openssl"]
}, () => {
  const [other, issuer] = [authority("team"), authority("team")]
  const own = leaf("node", { by: issuer })
  expect(identityOf(pemOf(other, own, issuer), own.key, "").cert).toBe(pemOf(own, issuer))
})
