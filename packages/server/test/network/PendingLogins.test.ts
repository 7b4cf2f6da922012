import { expect } from "@effect/vitest"
import { Effect } from "effect"
import { CurrentAuthenticator } from "../../src/network/Authenticator.ts"
import { KafkaListener } from "../../src/network/KafkaListener.ts"
import { KafkaPort } from "../../src/network/KafkaPort.ts"
import { PendingLogins } from "../../src/network/PendingLogins.ts"
import { RequestHandler } from "../../src/network/RequestHandler.ts"
import { it } from "../Ambient.ts"
import { Client, Command, requestFrame, ScriptedHandler, until } from "./Harness.ts"

const makeQueue = (length: number) => {
  const logins = new PendingLogins({ most: 2_500, sweeps: 4 })
  const closed: Array<string> = []
  const clients = Array.from({ length }, (_, id) => ({ close: (reason: string) => closed.push(`${id}: ${reason}`) }))
  for (const client of clients) logins.add(client)
  return { logins, closed, clients }
}

it("no login times out in a full queue that moves at 50 logins per second", () => {
  const { logins, closed, clients } = makeQueue(2_500)
  for (; clients.length > 0; logins.sweep()) for (const client of clients.splice(0, 125)) logins.succeeded(client)
  expect(closed).toEqual([])
})

it.each([
  [1, 5],
  [2_500, 24]
])("%i silent connections are closed after %i sweeps", (length, expected) => {
  const { logins, closed } = makeQueue(length)
  let sweeps = 0
  for (; closed.length < length && sweeps < 100; sweeps++) logins.sweep()
  expect([sweeps, closed.at(-1)]).toEqual([expected, `${length - 1}: the client did not authenticate in time`])
})

it("a full queue rejects new connections only while logins at its front succeed", () => {
  const { logins, closed, clients } = makeQueue(2_502)
  expect(closed).toEqual([0, 1].map((id) => expect.stringMatching(`^${id}: there are too many`)))
  const isFullAfter = (id: number): boolean => {
    logins.succeeded(clients[id]!)
    expect(logins.isFull).toBe(false)
    logins.add(clients[id]!)
    return logins.isFull
  }
  expect([2_400, 2].map(isFullAfter)).toEqual([false, true])
  logins.sweep()
  expect(logins.isFull).toBe(true)
  logins.sweep()
  expect(logins.isFull).toBe(false)
})

it.live("a listener with a full and moving queue closes the newest connection", () =>
  KafkaListener.use(({ port, stats }) =>
    Effect.promise(async () => {
      const clients = [await Client.connect(port), await Client.connect(port)]
      await until("both are accepted", () => stats.connectionsAccepted === 2)
      clients[0]!.send(requestFrame(1, Command.RESPOND))
      await until("the first has logged in", () => stats.requests === 1)
      clients.push(await Client.connect(port), await Client.connect(port))
      await until("one is closed", () => clients.some(({ isClosed }) => isClosed))
      expect([clients.findIndex(({ isClosed }) => isClosed), stats.connectionsRejected]).toEqual([3, 1])
    })
  ).pipe(
    Effect.provide(KafkaListener.layerOnPort({ unauthenticatedMax: 2, stuckMs: 600_000 })),
    Effect.provideService(RequestHandler, new ScriptedHandler()),
    Effect.provideService(CurrentAuthenticator, {
      logIn: () => Effect.die("No HTTP client connects."),
      accept: (connection, next) => (request) => {
        connection.markAuthenticated(connection.principal)
        next(request)
      }
    }),
    Effect.provide(KafkaPort.layerOf([{ name: "CLIENTS", host: "127.0.0.1", port: 0, protocol: "SASL_PLAINTEXT" }], {}))
  )
)
