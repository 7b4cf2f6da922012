// `node mocked.mjs MOCK`: uses the libraries while a mock blocks all HTTP requests, and then while it lets them pass.
import assert from "node:assert/strict"
import { Socket } from "node:net"

async function nock(name) {
  const { default: mock } = await import(name)
  mock.disableNetConnect()
  return () => mock.enableNetConnect("127.0.0.1")
}

async function msw(name, option) {
  const { setupServer } = await import(`${name}/node`)
  const { http, passthrough } = await import(name)
  const server = setupServer()
  server.listen({ [option]: "error" })
  return () => server.use(http.all(/^http:\/\/127\.0\.0\.1:/, passthrough))
}

/** Each function blocks HTTP, and returns a function that allows it for this host. */
const MOCKS = {
  nock14: () => nock("nock14"),
  nock15: () => nock("nock15"),
  msw2: () => msw("msw2", "onUnhandledRequest"),
  msw3: () => msw("msw3", "onUnhandledFrame"),
  undici: async () => {
    const { MockAgent, setGlobalDispatcher } = await import("undici")
    const agent = new MockAgent()
    agent.disableNetConnect()
    setGlobalDispatcher(agent)
    return () => agent.enableNetConnect(/^127\.0\.0\.1:/)
  },
  // The effects of those mocks that have broken the package: a hidden local port, and a `fetch` that is later restored.
  patches: () => {
    const { connect } = Socket.prototype
    Socket.prototype.connect = function (...args) {
      return connect.apply(Object.defineProperty(this, "localPort", { value: undefined, configurable: true }), args)
    }
    const { fetch } = globalThis
    globalThis.fetch = () => Promise.reject(new Error("The network is disabled"))
    return () => Object.assign(globalThis, { fetch })
  }
}

const allowHttp = await MOCKS[process.argv[2]]()
const { httpCalls, startRemote, useHttp, useWithoutHttp } = await import("./libraries.mjs")
const warnings = []
process.on("warning", ({ message }) => message.startsWith("chronik-effect") && warnings.push(message))

await useWithoutHttp()
const broker = await startRemote()
for (const call of httpCalls(broker)) {
  await assert.rejects(call, (error) => {
    console.log(error.message)
    return error._tag === "Unreachable" && error.message.includes(broker.admin)
  })
}
await broker.close()
allowHttp()
await useHttp()
assert.deepEqual(warnings, [])
console.log("done")
