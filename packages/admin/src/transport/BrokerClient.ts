/**
 * `broker.adminClient`: the promise client of a broker in this process.
 *
 * The client and the schemas are loaded on the first call, so that they add nothing to the broker's startup time. The
 * names of the calls are unknown until then, so the client is a proxy.
 */
import type { AdminApi } from "../api/AdminApi.ts"
import type { Link } from "./InProcess.ts"

/** A registered symbol, because the Effect client reads it from another bundle. */
const LINK = Symbol.for("chronik-effect/admin/Link")

export const linkOf = (client: object): Link => Reflect.get(client, LINK)

export const withLink = <Client>(client: Client, link: Link): Client =>
  Object.defineProperty(client, LINK, { value: link })

/** Promises, serializers and test frameworks probe an object for these members. */
const isProbe = (name: string): boolean =>
  name in Object.prototype || /^(then|toJSON|asymmetricMatch|[^a-z].*)$/.test(name)

type Methods = Readonly<Record<string, ((...args: ReadonlyArray<unknown>) => unknown) | undefined>>

export const brokerClient = (link: Link, load: () => Promise<AdminApi>): AdminApi => {
  let client: Promise<AdminApi> | undefined
  const invoke = async (name: string, args: ReadonlyArray<unknown>): Promise<unknown> => {
    client ??= load()
    // The name is known only at run time.
    const method = ((await client) as unknown as Methods)[name]
    if (method === undefined) throw new TypeError(`The admin client has no method "${name}".`)
    return method(...args)
  }
  const method =
    (name: string) =>
    (...args: ReadonlyArray<unknown>) =>
      alsoIterable(invoke(name, args))
  const get = (_: object, name: string | symbol): unknown => {
    if (name === LINK) return link
    return typeof name === "string" && !isProbe(name) ? method(name) : Reflect.get({}, name)
  }
  return new Proxy({}, { get }) as AdminApi
}

/** Makes a result usable with both `await` and `for await`, since the call may turn out to be a stream. */
const alsoIterable = (result: Promise<unknown>): Promise<unknown> & AsyncIterable<unknown> =>
  Object.assign(result, {
    [Symbol.asyncIterator]: (): AsyncIterator<unknown> => {
      // The types let a caller iterate only over a stream.
      const iterator = result.then((stream) => (stream as AsyncIterable<unknown>)[Symbol.asyncIterator]())
      return { next: async () => (await iterator).next(), return: async () => (await iterator).return!() }
    }
  })
