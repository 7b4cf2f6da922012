/**
 * OAUTHBEARER authentication with signed tokens, whose keys are at an HTTPS URL with a certificate from a private CA.
 */
import { once } from "node:events"
import { createServer } from "node:https"
import type { AddressInfo } from "node:net"
import { getCACertificates, setDefaultCACertificates } from "node:tls"
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import { connectQueue } from "@chronik-effect/queue/index.ts"
import { exportJWK, generateKeyPair, SignJWT } from "jose"
import { Kafka, logLevel } from "kafkajs"
import { expect, it, vi } from "vitest"
import { signedCertificates } from "../../packages/cli/src/commands/cert/Cert.ts"

it("accepts tokens signed with keys from an HTTPS URL once its CA is trusted, and a worker renews them without losing a lock", async () => {
  const wanted = [{ file: "keys.pem", subject: "CN=127.0.0.1", names: ["127.0.0.1"] }]
  const made = await signedCertificates(wanted, 1)
  const { privateKey, publicKey } = await generateKeyPair("RS256")
  const keys = JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), kid: "a", alg: "RS256" }] })
  const server = createServer({ cert: made.get("keys.pem"), key: made.get("keys.pem") }, (_, response) => {
    response.setHeader("content-type", "application/json").end(keys)
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}/keys`
  const log = vi.spyOn(console, "error").mockImplementation(() => {})
  await using broker = await startEmbedded({
    config: {
      listeners: "SASL_PLAINTEXT://127.0.0.1:0",
      "sasl.oauthbearer.allow.unverified.audience": "true",
      "sasl.oauthbearer.allow.unverified.issuer": "true",
      "sasl.oauthbearer.jwks.endpoint.url": url,
      "connections.max.reauth.ms": "4000"
    },
    logLevel: "warn"
  })
  const signed = new SignJWT({}).setProtectedHeader({ alg: "RS256", kid: "a" }).setSubject("carol")
  const value = await signed.setExpirationTime("1h").sign(privateKey)
  const login = async () => {
    const sasl = { mechanism: "oauthbearer" as const, oauthBearerProvider: async () => ({ value }) }
    const quiet = { logLevel: logLevel.NOTHING, retry: { retries: 0 } }
    const admin = new Kafka({ brokers: [broker.bootstrap], sasl, ...quiet }).admin()
    await admin.connect()
    await admin.disconnect()
  }
  await expect(login()).rejects.toThrow("the token was rejected")
  const told = log.mock.calls.flat().join("\n")
  expect(told).toContain(`the keys at ${url} cannot be read`)
  expect(told).toContain("NODE_EXTRA_CA_CERTS")
  log.mockRestore()
  setDefaultCACertificates([...getCACertificates("default"), made.get("ca.pem")!])
  await login()
  const token = vi.fn(() => value)
  const options = { brokers: [broker.bootstrap], sasl: { mechanism: "OAUTHBEARER", token } } as const
  await expect(connectQueue({ ...options, sasl: { ...options.sasl, token: value as never } })).rejects.toThrow(
    /token must be a function that returns a token\.$/
  )
  await using queue = await connectQueue(options)
  await queue.send("jobs", 1)
  // The worker has two connections, and the second slot keeps a fetch in flight.
  const untilRenewed = () => expect.poll(() => token.mock.calls.length).toBeGreaterThanOrEqual(4)
  const accepted = new Promise((onAcknowledged, onError) => {
    queue.work("jobs", untilRenewed, { concurrency: 2, onAcknowledged, onError }).catch(onError)
  })
  expect(await accepted).toMatchObject({ attempt: 1 })
  server.close()
})
