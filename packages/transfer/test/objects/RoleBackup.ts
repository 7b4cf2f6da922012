/** A one-time backup as on EKS behind a proxy: a web identity, and tunnels to STS and the bucket, which only the proxy reaches. */
import { deepStrictEqual, ok } from "node:assert"
import { once } from "node:events"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { type AddressInfo, connect } from "node:net"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { pipeline } from "node:stream"
import { createServer } from "node:tls"
import { freePort } from "../../../../test/support/Ports.ts"
import { signedCertificates } from "../../../cli/src/commands/cert/Cert.ts"
import { startForwardProxy } from "./ForwardProxy.ts"
import { startRoleServer } from "./RoleServer.ts"
import { startS3Server } from "./S3Server.ts"

/** `backUp` runs the command. The servers' certificate is valid for `certifiedName`, and for the proxy's address. */
export async function backUpWithRole(
  backUp: (location: string, variables: Readonly<Record<string, string>>) => Promise<unknown>,
  { hasTlsProxy = false, certifiedName = "localhost", caVariable = "NODE_EXTRA_CA_CERTS" } = {}
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), "chronik-role-")), (path) => rmSync(path, { recursive: true }))
  const wanted = [{ file: "server.pem", subject: "CN=store", names: [certifiedName, "127.0.0.1"] }]
  const pems = new Map(await signedCertificates(wanted, 1))
  const failedHandshakes: Array<string> = []
  const secured = async (origin: string): Promise<string> => {
    const server = createServer({ key: pems.get("server.pem"), cert: pems.get("server.pem") }, (socket) =>
      pipeline(socket, connect(Number(new URL(origin).port), "127.0.0.1"), socket, () => socket.destroy())
    )
    server.on("tlsClientError", ({ message }) => failedHandshakes.push(message))
    await once(stack.use(server).listen(0, "127.0.0.1"), "listening")
    return origin.replace("http:", "https:").replace(/\d+$/, `${(server.address() as AddressInfo).port}`)
  }
  const bucket = stack.adopt(await startS3Server(), ({ close }) => close())
  const roles = stack.adopt(await startRoleServer(), ({ close }) => close())
  bucket.intercept = (request, response, proceed) => (request.url === "/" ? roles.handle(request, response) : proceed())
  const proxy = stack.use(await startForwardProxy(await secured(bucket.origin)))
  writeFileSync(join(folder, "ca"), pems.get("ca.pem")!)
  writeFileSync(join(folder, "token"), roles.identity)
  const host = `localhost:${await freePort()}`
  await backUp("s3://archive/copy", {
    AWS_ENDPOINT_URL: `https://${host}`,
    AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/kafka",
    AWS_WEB_IDENTITY_TOKEN_FILE: join(folder, "token"),
    [caVariable]: join(folder, "ca"),
    NODE_USE_ENV_PROXY: "1",
    https_proxy: hasTlsProxy ? await secured(proxy.url) : proxy.url,
    no_proxy: "none"
  })
  deepStrictEqual([roles.issued, ...new Set(proxy.requests)], [1, `CONNECT ${host}`])
  deepStrictEqual(failedHandshakes, [], "no retry hides a failed handshake")
  ok(bucket.objects.size > 0, "the bucket has the backup")
  ok(proxy.requests.length < bucket.requests.length, "requests share a tunnel")
}
