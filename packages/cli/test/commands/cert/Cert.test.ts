import { X509Certificate } from "node:crypto"
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { afterAll, expect, it } from "vitest"
import { commandLine } from "../../../../../test/support/CommandLine.ts"

const directory = mkdtempSync(join(tmpdir(), "chronik-cert-"))
afterAll(() => rmSync(directory, { recursive: true, force: true }))

it("cert dev creates a CA and signed certificates, and does not overwrite them", async () => {
  const dir = join(directory, "made")
  const ask = () => commandLine("cert", "dev", "--dir", dir, "--name", "kafka", "--client", "alice", "--days", "2")
  expect(await ask()).toMatchObject({
    code: 0,
    stdout: expect.stringContaining("covers localhost, 127.0.0.1, ::1, kafka")
  })
  expect(readdirSync(dir).sort()).toEqual(["alice.pem", "broker.pem", "ca.pem"])
  const read = (name: string) => new X509Certificate(readFileSync(join(dir, name)))
  const [ca, broker, alice] = [read("ca.pem"), read("broker.pem"), read("alice.pem")]
  expect([ca.ca, broker.ca]).toEqual([true, false])
  for (const signed of [broker, alice]) expect(signed.verify(ca.publicKey)).toBe(true)
  expect([broker.checkHost("kafka"), broker.checkIP("127.0.0.1"), alice.subject]).toEqual([
    "kafka",
    "127.0.0.1",
    "CN=alice"
  ])
  expect(statSync(join(dir, "broker.pem")).mode & 0o777).toBe(0o600)
  expect(await ask()).toMatchObject({ code: 1, stderr: expect.stringContaining("already contains certificates") })
})

it("cert dev explains why it cannot write to a directory", async () => {
  const dir = join(import.meta.filename, "certificates")
  expect(await commandLine("cert", "dev", "--dir", dir)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining(`error: Cannot write ${dir}: ENOTDIR`)
  })
})
