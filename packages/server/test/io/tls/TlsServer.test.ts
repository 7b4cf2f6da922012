import { once } from "node:events"
import { type AddressInfo, createServer } from "node:net"
import { connect } from "node:tls"
import { expect, it, vi } from "vitest"
import { signedCertificates } from "../../../../cli/src/commands/cert/Cert.ts"
import { makeTlsServer } from "../../../src/io/tls/TlsServer.ts"

it("keeps the previous certificate while the new one is unusable, and logs that once", async () => {
  const made = await signedCertificates([{ file: "node", subject: "CN=node", names: [] }], 1)
  const good = { cert: made.get("node")!, key: made.get("node")! }
  const warnings: Array<string> = []
  let read = () => good
  const server = makeTlsServer({
    read: () => read(),
    clients: "none",
    warn: expect.unreachable,
    onRejected: (reason) => void warnings.push(reason)
  })
  const looks = async (until: () => void) => {
    await vi.waitFor(
      () => {
        server.settings()
        until()
      },
      { timeout: 10_000 }
    )
  }
  read = () => ({ cert: "half a file", key: good.key })
  await looks(() => expect(warnings).toHaveLength(1))
  expect(server.settings()).toBe(good)
  let times = 0
  read = () => {
    times++
    throw new Error("no such file")
  }
  await looks(() => expect(times).toBe(2))
  expect([warnings.length, server.rejection()]).toEqual([1, "no such file."])
  read = () => good
  await looks(() => expect(server.rejection()).toBeUndefined())
  expect(server.settings()).toBe(good)
  read = () => ({ ...good, key: `${good.key}\n` })
  await looks(() => expect(server.settings()).not.toBe(good))
})

it("logs why it rejected a certificate if one is required", async () => {
  const wanted = [{ file: "node", subject: "CN=node", names: ["127.0.0.1"] }]
  const [fresh, old] = [await signedCertificates(wanted, 1), await signedCertificates(wanted, -0.01)]
  const warnings: Array<string> = []
  const { wrap } = makeTlsServer({
    read: () => ({ cert: fresh.get("node"), key: fresh.get("node"), ca: old.get("ca.pem") }),
    clients: "required",
    warn: (message) => warnings.push(message)
  })
  await using server = createServer((socket) => wrap(socket, () => warnings.push("let in")))
  await once(server.listen(0, "127.0.0.1"), "listening")
  const shown = { cert: old.get("node"), key: old.get("node"), ca: fresh.get("ca.pem") }
  connect((server.address() as AddressInfo).port, "127.0.0.1", shown)
    .on("error", () => {})
    .resume()
  await expect
    .poll(() => warnings)
    .toEqual(["A connection from 127.0.0.1 was closed: its certificate was rejected: CERT_HAS_EXPIRED."])
})
