/** What the S3 servers of the tests have in common: loopback, one bucket and fixed keys. */
import { once } from "node:events"
import { createServer, type IncomingMessage, type ServerResponse } from "node:http"
import type { AddressInfo } from "node:net"

export const BUCKET = "archive"
/** Garage accepts only keys of this form. */
export const KEYS = {
  AWS_ACCESS_KEY_ID: "GK0123456789abcdef01234567",
  AWS_SECRET_ACCESS_KEY: "fedcba9876543210".repeat(4)
} as const

export interface Endpoint {
  /** `http://127.0.0.1:PORT` */
  readonly origin: string
  /** Returns the URL of a prefix in the bucket, with the endpoint. */
  readonly location: (prefix: string) => string
  /** It overrides the AWS variables of the host. */
  readonly environment: Readonly<Record<string, string>>
  readonly close: () => Promise<void>
}

export const endpointAt = (port: number, close: () => Promise<void>): Endpoint => {
  const origin = `http://127.0.0.1:${port}`
  return {
    origin,
    location: (prefix) => `s3://${BUCKET}/${prefix}?endpoint=${origin}`,
    environment: { ...KEYS, AWS_SESSION_TOKEN: "", AWS_REGION: "us-east-1", AWS_ENDPOINT_URL_S3: origin },
    close
  }
}

export type Handler = (request: IncomingMessage, response: ServerResponse) => void

export const listen = async (handler: Handler, port = 0): Promise<Endpoint> => {
  const server = createServer(handler).listen(port, "127.0.0.1")
  await once(server, "listening")
  return endpointAt((server.address() as AddressInfo).port, async () => {
    server.close().closeAllConnections()
    await once(server, "close")
  })
}

export const sendError = (response: ServerResponse, status: number, code: string, message = "A test error."): void =>
  void response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`)
