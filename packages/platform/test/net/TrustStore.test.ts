/** The rule of trust, with handshakes in memory. `test/security/trustStore.test.ts` tries it at every port. */
import { X509Certificate } from "node:crypto"
import { EventEmitter, once } from "node:events"
import { duplexPair } from "node:stream"
import tls, { TLSSocket } from "node:tls"
import { AssertionError } from "@chronik-effect/core/base/Assert.ts"
import { ignoreSignatureError } from "@chronik-effect/server/io/tls/ClientTrust.ts"
import { anchorsOf } from "@chronik-effect/server/io/tls/Pem.ts"
import { describe, expect, it, onTestFinished, vi } from "vitest"
import { checkChain, verifierOf } from "../../src/net/ChainCheck.ts"
import {
  type ClientTrust,
  caOptionOf,
  chainOf,
  trustAnyEntry,
  trustAsClient,
  trustStoreOf
} from "../../src/net/TrustStore.ts"
import { issued, type Name } from "./Certificates.ts"

const TRUSTED = "trusted"
const FORGED = "CERT_SIGNATURE_FAILURE"
const LENIENT = { rejectUnauthorized: false, checkServerIdentity: () => undefined }

const pemOf = (...names: ReadonlyArray<Name>): string => names.map((name) => issued(name).cert).join("")
const parsed = (name: Name): X509Certificate => new X509Certificate(issued(name).cert)

/** Returns the verdict of our end, and whether the session may be resumed. */
async function verdictOf(ours: TLSSocket, peer: TLSSocket, isResumable: () => boolean) {
  onTestFinished(() => {
    for (const socket of [ours, peer]) socket.destroy()
  })
  await once(ours, "secure")
  const error = verifierOf(ours)!.verifyError() as NodeJS.ErrnoException | null
  return [error?.code ?? TRUSTED, isResumable()]
}

function asClient(peer: Name, trust: ClientTrust) {
  const [near, far] = duplexPair()
  const ours = trustAsClient(tls.connect({ socket: near, ...caOptionOf(trust), ...LENIENT }), trust)
  ours.on("session", () => {})
  return verdictOf(
    ours,
    new TLSSocket(far, { isServer: true, ...issued(peer) }),
    () => ours.listenerCount("session") > 0
  )
}

function asServer(peer: Name | undefined, ca: string, store = () => trustStoreOf(ca)) {
  const [near, far] = duplexPair()
  const own = { isServer: true, ...issued("bob") }
  const ours = new TLSSocket(near, { ...own, ca, requestCert: true, rejectUnauthorized: false })
  const preventResumption = vi.fn()
  // As on a listener.
  ignoreSignatureError(ours)
  trustAnyEntry(ours, { ...own, store, preventResumption })
  const client = tls.connect({ socket: far, ...(peer && issued(peer)), ...LENIENT })
  return verdictOf(ours, client, () => preventResumption.mock.calls.length === 0)
}

describe("the rule of trust", { tags: ["openssl"] }, () => {
  it.each<[Name, ReadonlyArray<Name>, string]>([
    ["ann", ["old", "renewed"], TRUSTED],
    ["rsa", ["old", "renewed"], TRUSTED],
    ["pss", ["old", "renewed"], TRUSTED],
    ["large", ["old", "renewed"], TRUSTED],
    ["member", ["old", "renewed"], TRUSTED],
    ["member", ["team"], TRUSTED],
    ["tenLinks", ["old", "renewed"], TRUSTED],
    ["elevenLinks", ["old", "renewed"], FORGED],
    ["ann", ["old", "ann"], TRUSTED],
    ["ann", ["old", "renewed", "distrustedTeam"], TRUSTED],
    ["ann", ["old", "bob"], FORGED],
    ["late", ["old", "expired"], "CERT_HAS_EXPIRED"],
    ["signer", ["old", "renewed"], "INVALID_PURPOSE"],
    ["member", ["old", "renewed", "distrustedTeam"], "INVALID_PURPOSE"]
  ])("takes %s with the entries %j for %s, in both directions", async (peer, entries, verdict) => {
    const authorities = pemOf(...entries)
    // Each of these chains is trusted only by the second check, whose verdict a session would not hold.
    const expected = [verdict, verdict !== TRUSTED]
    expect([await asClient(peer, { authorities }), await asServer(peer, authorities)]).toEqual([expected, expected])
  })

  it("keeps the purposes of a certificate, for each direction and also if it is an entry", async () => {
    const authorities = pemOf("old", "renewed")
    expect(await asClient("clientOnly", { authorities })).toContain("INVALID_PURPOSE")
    expect(await asServer("clientOnly", authorities)).toContain(TRUSTED)
    expect(await asServer("signer", pemOf("old"), () => trustStoreOf(anchorsOf(pemOf("signer"))))).toContain(
      "INVALID_PURPOSE"
    )
  })

  it("does not read the store if OpenSSL accepts a chain, and rejects the peer if the store is unreadable", async () => {
    expect(await asServer("bob", pemOf("old"), expect.unreachable)).toEqual([TRUSTED, true])
    const corrupt = () => trustStoreOf("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----")
    expect(await asServer("ann", pemOf("old"), corrupt)).toEqual([FORGED, true])
  })

  it("does not take a failed assertion for an unreadable store", async () => {
    const broken = () => {
      throw new AssertionError("a bug")
    }
    await expect(asServer("ann", pemOf("old"), broken)).rejects.toThrow("a bug")
  })

  it("keeps OpenSSL's verdict for a resumed session, which has no chain to check", async () => {
    const spy = vi.spyOn(TLSSocket.prototype, "isSessionReused").mockReturnValue(true)
    onTestFinished(() => spy.mockRestore())
    expect(await asServer("ann", pemOf("old", "renewed"))).toEqual([FORGED, true])
  })

  it("trusts no client without a certificate", async () => {
    expect(await asServer(undefined, pemOf("old"))).toEqual(["UNABLE_TO_GET_ISSUER_CERT", true])
  })

  it("finds entries that have signed each other, with which only a server checks again", async () => {
    const hasCycle = (...names: ReadonlyArray<Name>): boolean => trustStoreOf(pemOf(...names)).hasCycle
    expect([hasCycle("aByB", "bByA", "team"), hasCycle("renewed", "team", "unit"), hasCycle()]).toEqual([
      true,
      false,
      false
    ])
    const store = () => ({ ...trustStoreOf(pemOf("renewed")), hasCycle: true })
    expect([await asServer("ann", pemOf("old"), store), await asServer("member", pemOf("old"), store)]).toEqual([
      [TRUSTED, false],
      [FORGED, true]
    ])
    expect(await asClient("ann", { authorities: pemOf("old", "renewed", "aByB", "bByA") })).toContain(FORGED)
  })

  it("tells an operator's trust settings from those that make an entry an anchor", () => {
    const { entries } = trustStoreOf(`${anchorsOf(pemOf("old", "team", "distrustedTeam"))}# ${pemOf("old")}`)
    expect(entries.map(({ hasOwnSettings }) => hasOwnSettings)).toEqual([false, false, true])
  })

  it("follows signatures, and not names, to a certificate's issuers", () => {
    const chain = chainOf(parsed("unit"), (["old", "renewed", "unit", "team"] as const).map(parsed))
    expect(chain.map(String)).toEqual([pemOf("unit"), pemOf("team"), pemOf("renewed")])
  })

  it("counts Node's extra CAs as entries only if the client keeps the defaults, and they are among those", async () => {
    const lists: Record<string, Array<string>> = {
      default: [pemOf("old"), pemOf("renewed"), pemOf("team")],
      extra: [pemOf("renewed"), pemOf("expired")]
    }
    const spy = vi.spyOn(tls, "getCACertificates").mockImplementation((kind) => lists[kind!]!)
    onTestFinished(() => spy.mockRestore())
    const authorities = pemOf("old").trimEnd()
    expect(await asClient("ann", { authorities })).toContain(FORGED)
    expect(await asClient("ann", { authorities, keepsDefaults: true })).toContain(TRUSTED)
    expect(await asClient("late", { authorities, keepsDefaults: true })).toContain(FORGED)
    expect(await asClient("ann", {})).toContain(TRUSTED)
    expect(await asClient("ann", { authorities: pemOf("ann"), keepsDefaults: true })).toContain(TRUSTED)
    expect(caOptionOf({ authorities, keepsDefaults: true })).toEqual({ ca: [...lists.default!, authorities] })
  })

  it("has no verdict, and so no trust, if the handshake does not reach the chain or the runtime hides the verdict", () => {
    for (const own of [
      { isServer: true },
      { isServer: true, ...issued("bob"), ciphers: "HIGH:!AES128" },
      { isServer: false, ciphers: "HIGH:!AES128" }
    ])
      expect(checkChain([parsed("ann")], pemOf("renewed"), own)).toBeUndefined()
    expect([{}, { _handle: {} }].map((socket) => verifierOf(socket as TLSSocket))).toEqual([undefined, undefined])
    const hiding = trustAsClient(new EventEmitter() as TLSSocket, {})
    expect(() => hiding.emit("secure")).not.toThrow()
  })

  it("closes the socket of a check, and handles its errors", () => {
    const spy = vi.spyOn(tls, "connect")
    onTestFinished(() => spy.mockRestore())
    expect(checkChain([parsed("ann")], pemOf("renewed"), { isServer: false })).toBeNull()
    const socket: TLSSocket = spy.mock.results[0]!.value
    expect(socket.destroyed).toBe(true)
    expect(() => socket.emit("error", new Error("The handshake has failed."))).not.toThrow()
  })
})
