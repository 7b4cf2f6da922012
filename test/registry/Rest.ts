/** A small HTTP client for the registry's tests. */
import { request as http } from "node:http"
import { request as https, type RequestOptions } from "node:https"
import { text } from "node:stream/consumers"

export { avro } from "../../packages/schemas/test/registry/MemoryRegistry.ts"

export const restAt = (base: string | undefined, options: RequestOptions = {}) => {
  const send = (line: string, body?: unknown) =>
    new Promise<{ status: number; body: string }>((resolve, reject) => {
      const [method, path] = line.split(" ")
      const request = (base!.startsWith("https") ? https : http)(
        `${base}${path}`,
        { method, agent: false, ...options },
        (response) => text(response).then((body) => resolve({ status: response.statusCode!, body }), reject)
      )
      request.on("error", reject).end(body instanceof Uint8Array ? body : JSON.stringify(body))
    })
  /** Returns the parsed body of the response, or its error code. */
  const call = async (line: string, body?: unknown) => {
    const response = JSON.parse((await send(line, body)).body)
    return response.error_code ?? response
  }
  /** Returns the schema's id, or the error code. */
  const register = async (subject: string, schema: string): Promise<number> => {
    const response = await call(`POST /subjects/${subject}/versions`, { schema })
    return response.id ?? response
  }
  return { send, call, register }
}

export const basic = (user: string, password = `${user}-secret`) => ({ auth: `${user}:${password}` })
