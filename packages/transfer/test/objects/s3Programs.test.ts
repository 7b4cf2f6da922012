/** Access to buckets with real programs: the bundled command, MinIO and SeaweedFS. */
import { startEmbedded } from "@chronik-effect/embedded/index.ts"
import aws4 from "aws4"
import { Effect } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { commandLine } from "../../../../test/support/CommandLine.ts"
import { expectSuccess } from "../../../../test/support/CommandProcess.ts"
import { openStore } from "../../src/objects/Open.ts"
import { textOf } from "../../src/objects/S3Xml.ts"
import { startDamagingLink } from "./DamagingLink.ts"
import { KEYS } from "./Endpoint.ts"
import { startRealServer } from "./RealServers.ts"
import { backUpWithRole } from "./RoleBackup.ts"

const LARGE = Buffer.alloc(2 * 1024 * 1024, "large")

/** Returns whether each of three uploads arrived intact. */
const roundTrips = (location: string, variables: Readonly<Record<string, string | undefined>> = KEYS) =>
  Effect.flatMap(openStore(location, variables), (store) =>
    Effect.forEach([LARGE.subarray(0, 99), LARGE, LARGE], (body, index) =>
      Effect.map(Effect.andThen(store.put(`${index}`, [body]), store.get(`${index}`)), (stored) => body.equals(stored))
    )
  ).pipe(Effect.scoped, Effect.runPromise)

it("backs up with a role through a proxy's tunnels, and checks the certificate inside them", async () => {
  await using broker = await startEmbedded({})
  await commandLine("topic", "create", "orders", "-b", broker.bootstrap)
  const backUp = (location: string, env: NodeJS.ProcessEnv) =>
    expectSuccess(["backup", location, "-b", broker.bootstrap], { env })
  await backUpWithRole(backUp, { hasTlsProxy: true })
  await backUpWithRole(backUp, { hasTlsProxy: true, caVariable: "AWS_CA_BUNDLE" })
  await expect(backUpWithRole(backUp, { certifiedName: "other.test" })).rejects.toThrow("ERR_TLS_CERT_ALTNAME_INVALID")
})

for (const [kind, checksum] of [
  ["minio", "x-amz-checksum-crc32c"],
  ["seaweedfs", "content-md5"]
] as const) {
  it(`repeats the uploads to ${kind} in which a bit flips`, { tags: [kind, "full"] }, async () => {
    const server = await startRealServer(kind)
    onTestFinished(server.close)
    for (const sparesProbe of [false, true]) {
      const link = await startDamagingLink(server, sparesProbe)
      onTestFinished(link.close)
      expect(await roundTrips(link.location(`${sparesProbe}`))).toEqual([true, true, true])
      expect(link.damaged.at(-1)?.checksums).toBe(sparesProbe ? checksum : "content-md5")
    }
  })
}

it("meets a MinIO policy that demands encryption", { tags: ["minio", "full"] }, async () => {
  const server = await startRealServer("minio")
  onTestFinished(server.close)
  const Resource = "arn:aws:s3:::*"
  const Statement = [
    { Effect: "Allow", Action: "s3:*", Resource },
    {
      Effect: "Deny",
      Action: "s3:PutObject",
      Resource,
      Condition: { Null: { "s3:x-amz-server-side-encryption": true } }
    }
  ]
  const Policy = JSON.stringify({ Version: "2012-10-17", Statement })
  const body = String(new URLSearchParams({ Action: "AssumeRole", Version: "2011-06-15", Policy }))
  const { headers } = aws4.sign(
    {
      service: "sts",
      host: new URL(server.origin).host,
      body,
      headers: { "Content-Type": "application/x-www-form-urlencoded" }
    },
    { accessKeyId: KEYS.AWS_ACCESS_KEY_ID, secretAccessKey: KEYS.AWS_SECRET_ACCESS_KEY }
  )
  const xml = await (
    await fetch(server.origin, { method: "POST", body, headers: headers as Record<string, string> })
  ).text()
  const session = {
    AWS_ACCESS_KEY_ID: textOf(xml, "AccessKeyId"),
    AWS_SECRET_ACCESS_KEY: textOf(xml, "SecretAccessKey"),
    AWS_SESSION_TOKEN: textOf(xml, "SessionToken")
  }
  await expect(roundTrips(server.location("p"), session)).rejects.toThrow("if a policy demands encryption")
  for (const parameter of ["sse=AES256", "sse=aws:kms", "sse-kms-key-id=kafka"]) {
    expect(await roundTrips(`${server.location("p")}&${parameter}`, session)).toEqual([true, true, true])
  }
  await expect(roundTrips(`${server.location("p")}&sse-kms-key-id=absent`, session)).rejects.toThrow("KMS key exists")
})
