/** Proxies, and the differences between stores: addressing, checksums and encryption. */
import { hash } from "node:crypto"
import { subscribe, unsubscribe } from "node:diagnostics_channel"
import { once } from "node:events"
import type { IncomingHttpHeaders } from "node:http"
import { type AddressInfo, createServer, type Socket } from "node:net"
import { buffer } from "node:stream/consumers"
import { proxyFor } from "@chronik-effect/platform/http/HttpProxy.ts"
import { Effect, Exit, Logger, Result, Scope } from "effect"
import { beforeEach, describe, expect, it, onTestFinished } from "vitest"
import { freePort } from "../../../../test/support/Ports.ts"
import { type BucketLocation, parseLocation } from "../../src/objects/Location.ts"
import type { ObjectStore } from "../../src/objects/ObjectStore.ts"
import { s3Settings } from "../../src/objects/S3Settings.ts"
import { makeS3Store } from "../../src/objects/S3Store.ts"
import { KEYS, sendError } from "./Endpoint.ts"
import { startForwardProxy } from "./ForwardProxy.ts"
import { type S3Server, startS3Server } from "./S3Server.ts"

const CRC = "x-amz-checksum-crc32c"
const LARGE = Buffer.alloc(1024 * 1024, "large")

let server: S3Server
let warnings: Array<string>
beforeEach(async () => {
  server = await startS3Server()
  warnings = []
  return server.close
})

const logger = Logger.layer([Logger.make(({ message }) => warnings.push(String(message)))])
const run = <A, E>(effect: Effect.Effect<A, E>): Promise<A> => Effect.runPromise(Effect.provide(effect, logger))
const open = (text = server.location("p"), variables = {}): ObjectStore => {
  const location = Result.getOrThrow(parseLocation(text)) as BucketLocation
  const settings = Result.getOrThrow(s3Settings(location, { ...KEYS, ...variables }))
  const scope = Scope.makeUnsafe()
  onTestFinished(() => run(Scope.close(scope, Exit.void)))
  return Effect.runSync(Scope.provide(makeS3Store({ ...settings, backoffMs: 0 }), scope))
}
const putTwice = (store: ObjectStore) => run(Effect.forEach(["a", "b"], (key) => store.put(key, [LARGE])))
const through = (url: string) => ({ HTTP_PROXY: url, HTTPS_PROXY: url, NODE_USE_ENV_PROXY: "1" })

describe("proxies", () => {
  it.each([
    ["*", "a.test", false],
    ["x, .B.test", "a.b.test", false],
    ["*.b.test", "b.test", false],
    ["b.test", "ab.test", true],
    ["b.test:443", "b.test", false],
    ["b.test:443", "b.test:9000", true],
    ["192.0.2.0/25", "192.0.2.7", false],
    ["192.0.2.0/25,2.200,192.0.2.0/99,::/0,", "192.0.2.200", true],
    ["[2001:db8::1]:443", "[2001:db8::1]", false],
    ["2001:db8::/32", "[2001:db8::1]", false]
  ])("with NO_PROXY=%s, %s has a proxy: %s", (list, host, hasProxy) => {
    const proxy = proxyFor(`https://${host}`, { HTTP_PROXY: "other", HTTPS_PROXY: "proxy:3128", NO_PROXY: list })
    expect(proxy?.url?.origin).toBe(hasProxy ? "http://proxy:3128" : undefined)
  })

  it("sends every request through the proxy", async () => {
    using proxy = await startForwardProxy(server.origin)
    const store = open(undefined, through(proxy.url))
    await putTwice(store)
    expect(proxy.requests).toHaveLength(server.requests.length)
    proxy.status = 502
    await expect(run(store.get("a"))).rejects.toThrow("HTTP 502. The request used the proxy")
  })

  it("reaches a store on loopback directly", async () => {
    using proxy = await startForwardProxy(server.origin)
    await putTwice(open(undefined, { HTTP_PROXY: proxy.url }))
    expect([proxy.requests, warnings]).toEqual([[], []])
  })

  it("does not connect directly if the proxy fails, and says how to", async () => {
    using proxy = Object.assign(await startForwardProxy(server.origin), { status: 404 })
    const closed = `127.0.0.1:${await freePort()}`
    for (const [url, problem] of [
      [proxy.url, `HTTP 404. The request used the proxy ${new URL(proxy.url).host} from HTTP_PROXY.`],
      [closed, `The request used the proxy ${closed} from HTTP_PROXY.`],
      [`socks5://${closed}`, "percent-encoded."],
      [`http://127.0.0.1:1/hunter2@${closed}`, "percent-encoded."]
    ] as const) {
      const failure = putTwice(open(undefined, through(url)))
      await expect(failure).rejects.toThrow(`${problem} To connect directly, add 127.0.0.1 to NO_PROXY.`)
      await expect(failure).rejects.not.toThrow("hunter2")
    }
    expect(server.requests).toEqual([])
    await putTwice(open(undefined, { ...through(proxy.url), NO_PROXY: "127.0.0.0/8" }))
    expect([...server.objects.keys()]).toEqual(["p/a", "p/b"])
  })

  it("repeats an upload through a proxy without a scheme, and passes on the store's errors", async () => {
    using proxy = await startForwardProxy(server.origin)
    server.intercept = (_, response) => {
      server.intercept = undefined
      sendError(response, 503, "SlowDown")
    }
    const store = open(undefined, through(proxy.url.replace("http://", "")))
    await run(store.put("k", [Buffer.from("value")]))
    expect(proxy.requests).toEqual(Array(2).fill(`PUT ${server.origin}/archive/p/k`))
    await expect(run(store.get("absent"))).rejects.toMatchObject({ reason: "missing" })
  })

  /** Returns a store behind a proxy that only sends `reply`, and the proxy's first connection once `reads` chunks have arrived. */
  const behindMuteProxy = async (reply: string, reads: number) => {
    const { promise: connection, resolve } = Promise.withResolvers<Socket>()
    const proxy = createServer((socket) => {
      let count = 0
      socket.on("error", () => socket.destroy())
      socket.on("data", () => {
        if (++count === 1) socket.write(reply)
        if (count === reads) resolve(socket)
      })
    })
    await once(proxy.listen(0, "127.0.0.1"), "listening")
    onTestFinished(() => void proxy.close())
    const variables = through(`127.0.0.1:${(proxy.address() as AddressInfo).port}`)
    return { store: open(`s3://b?endpoint=https://127.0.0.1:${await freePort()}`, variables), connection }
  }
  const closing = (socket: Socket) => new Promise((resolve) => socket.once("close", resolve))

  it("closes a tunnel whose handshake stalls, if its request is interrupted", async () => {
    const { store, connection } = await behindMuteProxy("HTTP/1.1 200 OK\r\n\r\n", 2)
    const closed = connection.then(closing)
    await run(
      Effect.raceFirst(
        store.list(""),
        Effect.promise(() => connection)
      )
    )
    await closed
    expect((await connection).destroyed).toBe(true)
  })

  it("gives a slow proxy as much time for a tunnel as the request has", async () => {
    const { store, connection } = await behindMuteProxy("", 1)
    const sockets: Array<Socket> = []
    const collect = (message: unknown) => void sockets.push((message as { socket: Socket }).socket)
    subscribe("net.client.socket", collect)
    onTestFinished(() => void unsubscribe("net.client.socket", collect))
    const ownLimit = async () => {
      const { remotePort } = await connection
      return sockets.find(({ localPort }) => localPort === remotePort)!.timeout ?? 0
    }
    expect(await run(Effect.raceFirst(store.list(""), Effect.promise(ownLimit)))).toBe(0)
  })

  it("closes its connection to a proxy that rejects a tunnel", async () => {
    const { store, connection } = await behindMuteProxy("HTTP/1.1 403 Forbidden\r\n\r\n", 1)
    const closed = connection.then(closing)
    await expect(run(store.list(""))).rejects.toThrow(/HTTP 403. The request used the proxy .* from HTTPS_PROXY/)
    await closed
  })

  it.each(["http", "https"])("explains a wrong proxy password for an %s endpoint", async (scheme) => {
    using proxy = await startForwardProxy(server.origin)
    const store = open(
      `s3://b?endpoint=${scheme}://127.0.0.1:${await freePort()}`,
      through(proxy.url.replace("%40", "%"))
    )
    await expect(run(store.list(""))).rejects.toThrow(/^(?!.*hunter2).*needs a valid user and password/)
  })
})

it.each(["SecondLevelDomainForbidden", "PathStyleDomainForbidden"])("uses a virtual host after %s", async (code) => {
  using proxy = await startForwardProxy(server.origin)
  server.intercept = ({ url }, response) =>
    url === "/k" ? void response.setHeader("etag", "1").end() : sendError(response, 403, code)
  const host = `localhost:${new URL(server.origin).port}`
  const store = open(`s3://b?endpoint=http://${host}`, through(proxy.url))
  await run(Effect.all([store.get("k"), store.put("k", [])]))
  expect(proxy.requests).toEqual([`GET http://${host}/b/k`, `GET http://b.${host}/k`, `PUT http://b.${host}/k`])
  await expect(run(open().get("k"))).rejects.toThrow("Use an endpoint with a host name")
})

describe("checksums", () => {
  const sent = () =>
    server.requests.map(
      ({ method, headers }) => `${"content-md5" in headers ? "md5" : ""}${CRC in headers ? "crc" : ""}` || method
    )
  /** Makes the server ignore the CRC, and flips a bit in the uploads with these numbers. */
  const damage = (numbers: ReadonlyArray<number>, checksMd5: boolean, receipt: IncomingHttpHeaders = {}): void => {
    let uploads = 0
    server.intercept = async (request, response, proceed) => {
      if (request.method !== "PUT") return proceed()
      const body = await buffer(request)
      if (numbers.includes(uploads++)) body[0]! ^= 1
      const isWrong = ![undefined, hash("md5", body, "base64")].includes(request.headers["content-md5"] as string)
      if (checksMd5 && isWrong) return sendError(response, 400, "BadDigest")
      server.objects.set(request.url!.replace("/archive/", ""), body)
      response.writeHead(200, { etag: `"${hash("md5", body)}"`, ...receipt }).end()
    }
  }

  it("uses CRC-32C once the store has noticed a wrong one", async () => {
    await putTwice(open())
    expect(sent()).toEqual(["md5crc", "crc", "crc"])
  })

  it.each([
    [501, "NotImplemented"],
    [500, "InternalError"],
    [400, "ExcessHeaderValues"],
    [403, "SignatureDoesNotMatch"],
    [400, "XAmzContentChecksumMismatch"]
  ])("stays with MD5 if every CRC gets %i %s", async (status, code) => {
    server.intercept = ({ headers }, response, proceed) =>
      CRC in headers ? sendError(response, status, code) : proceed()
    await putTwice(open())
    expect(sent().slice(-2)).toEqual(["md5", "md5"])
  })

  it.each([true, false])(
    "repeats damaged uploads to a store that ignores the CRC (checks MD5: %s)",
    async (checksMd5) => {
      for (const numbers of [[0], [1], [0, 1, 3]]) {
        damage(numbers, checksMd5)
        await putTwice(open())
        expect([...server.objects.values()].map((body) => body.equals(LARGE))).toEqual([true, true])
      }
      damage([0, 1, 2, 3, 4, 5], checksMd5)
      await expect(putTwice(open())).rejects.toThrow(checksMd5 ? "BadDigest" : "differs from the upload")
    }
  )

  it("does not trust the CRC after a mismatch that may be about the MD5", async () => {
    server.intercept = ({ headers }, response, proceed) =>
      CRC in headers && "content-md5" in headers
        ? sendError(response, 400, "XAmzContentChecksumMismatch", "The Content-MD5 or the checksum is wrong.")
        : proceed()
    await putTwice(open())
    expect(sent()).toEqual(["md5crc", "md5", "md5"])
  })

  it("leaves no wrong CRC behind, and learns that an ETag is no MD5", async () => {
    damage([], true, { [CRC]: "echo", etag: "0".repeat(32) })
    await putTwice(open())
    expect(sent()).toEqual(["md5crc", "md5", "GET", "md5"])
  })
})

it("requests encryption only in uploads, and warns if the store does not confirm it", async () => {
  const store = open(`${server.location("p")}&sse-kms-key-id=alias/kafka`)
  await run(Effect.all([store.put("k", []), store.get("k")]))
  const values = server.requests.map(({ headers }) =>
    ["", "-aws-kms-key-id"].flatMap((suffix) => headers[`x-amz-server-side-encryption${suffix}`] ?? [])
  )
  expect(values).toEqual([["aws:kms", "alias/kafka"], []])
  expect(warnings).toEqual([expect.stringContaining("may be unencrypted")])
  expect(store.location).toBe(server.location("p"))
})
