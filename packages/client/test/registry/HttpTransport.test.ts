/** The HTTP transport and the client, against local servers that misbehave. */
import { once } from "node:events"
import { createServer, type RequestListener } from "node:http"
import type { AddressInfo } from "node:net"
import { Effect } from "effect"
import { expect, it, onTestFinished } from "vitest"
import { httpTransport, parseRegistryUrls, type RegistryAccess } from "../../src/registry/HttpTransport.ts"
import { RegistryClient } from "../../src/registry/RegistryClient.ts"

async function serve(listener: RequestListener) {
  const seen: Array<string> = []
  const server = createServer((request, response) => {
    seen.push(`${request.method} ${request.url} ${request.headers.authorization ?? ""}`.trim())
    listener(request, response)
  })
  await once(server.listen(0, "127.0.0.1"), "listening")
  onTestFinished(() => void server.close().closeAllConnections())
  return { host: `127.0.0.1:${(server.address() as AddressInfo).port}`, seen }
}

const clientOf = (urls: string, access?: RegistryAccess) =>
  new RegistryClient(httpTransport(parseRegistryUrls(urls)!, access))
const failureOf = (client: RegistryClient) => Effect.runPromise(Effect.flip(client.subjects()))

it("sends the URL's credentials and path, and escapes the subject", async () => {
  const { host, seen } = await serve((_, response) => response.end("[1]"))
  await Effect.runPromise(clientOf(`http://al:p%40ss%@${host}/registry/`).versions("a/../b?"))
  expect(seen).toEqual([`GET /registry/subjects/a%2F..%2Fb%3F/versions Basic ${btoa("al:p@ss%")}`])
})

it("asks for the properties that Confluent Cloud omits by default", async () => {
  const { host } = await serve(({ headers }, response) => response.end(headers["confluent-accept-unknown-properties"]))
  const get = httpTransport(parseRegistryUrls(`http://${host}`)!)({ method: "GET", url: "/" })
  expect(await Effect.runPromise(get)).toEqual({ status: 200, body: "true" })
})

it.each([false, true])("sends a body with its length in bytes, with keepsAlive: %s", async (keepsAlive) => {
  const sockets = new Set<unknown>()
  const { host } = await serve((request, response) => {
    sockets.add(request.socket)
    response.write(`${request.headers["content-length"]} `)
    request.pipe(response)
  })
  const post = httpTransport(parseRegistryUrls(`http://${host}`)!, { keepsAlive })({
    method: "POST",
    url: "/",
    body: "é"
  })
  expect(await Effect.runPromise(Effect.all([post, post]))).toEqual(Array(2).fill({ status: 200, body: "2 é" }))
  expect(sockets.size).toBe(keepsAlive ? 1 : 2)
})

it("does not follow a redirect, and does not print the password", async () => {
  const other = await serve((_, response) => response.end("[]"))
  const { host } = await serve((_, response) => response.writeHead(307, { location: `http://${other.host}/` }).end())
  expect((await failureOf(clientOf(`http://al:secret@${host}`))).message).toBe(
    `Cannot reach the schema registry at http://${host}: it redirects (HTTP status 307). Use the registry's final URL.`
  )
  expect(other.seen).toEqual([])
})

it.each<[string, RequestListener, RegistryAccess, string]>([
  ["never responds", () => {}, { timeoutMs: 20 }, "no response within 20 ms"],
  ["never finishes", (_, response) => response.write("["), { timeoutMs: 20 }, "no response within 20 ms"],
  ["sends too much", (_, response) => response.end(Buffer.alloc(33 * 2 ** 20)), {}, "its response exceeds"],
  ["is no registry", (_, response) => response.end("<html>"), {}, "an unexpected response to GET /subjects"],
  ["has no such path", (_, response) => response.writeHead(404).end("<html>"), {}, "HTTP status 404"]
])("reports a server that %s", async (_, listener, access, text) => {
  const error = await failureOf(clientOf(`http://${(await serve(listener)).host}`, access))
  expect([error.kind, error.message]).toEqual(["unavailable", expect.stringContaining(text)])
})

it("moves on to the next URL, and stays there", async () => {
  const broken = await serve((request) => request.socket.destroy())
  const working = await serve((_, response) => response.end('["a"]'))
  const client = clientOf(`http://${broken.host}, http://${working.host}`)
  expect(await Effect.runPromise(Effect.all([client.subjects(), client.subjects()]))).toEqual([["a"], ["a"]])
  expect(broken.seen).toHaveLength(1)
})

it("works with a registry that returns only the id, and checks only against one version", async () => {
  const responses: Readonly<Record<string, object>> = {
    "/subjects/s/versions": { id: 7 },
    "/subjects/s": { subject: "s", version: 3, id: 7, schema: '"int"', references: null },
    "/compatibility/subjects/s/versions/latest?verbose=true": { is_compatible: false }
  }
  const { host } = await serve(({ url = "" }, response) =>
    response
      .writeHead(url in responses ? 200 : 404)
      .end(JSON.stringify(responses[url] ?? { error_code: 404, message: "Not found" }))
  )
  const client = clientOf(`http://${host}`)
  const body = { type: "AVRO", schema: '"int"', references: [] }
  expect(await Effect.runPromise(client.register("s", body))).toEqual({ id: 7, version: 3 })
  expect(await Effect.runPromise(client.check("s", body))).toEqual({ compatible: false, messages: [] })
})

it("never turns an empty subject into a call on all subjects", async () => {
  const { host, seen } = await serve((_, response) => response.end("{}"))
  const error = await Effect.runPromise(Effect.flip(clientOf(`http://${host}`).setCompatibility("", "NONE")))
  expect([error.message, seen]).toEqual(['"" is not a valid subject name.', []])
})
