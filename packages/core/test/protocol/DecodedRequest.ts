/** Decodes whole requests, for tests that stand in for a broker. A node decodes the header and the body separately. */

import { apis } from "../../src/protocol/ApiKeys.ts"
import type { Api } from "../../src/protocol/codec/Api.ts"
import { codecOf } from "../../src/protocol/codec/Message.ts"
import { ProtocolError } from "../../src/protocol/codec/ProtocolError.ts"
import { Reader } from "../../src/protocol/codec/Reader.ts"
import { privateApis } from "../../src/protocol/private/PrivateApis.ts"

export interface RequestHeader {
  readonly apiKey: number
  readonly apiVersion: number
  readonly correlationId: number
  readonly clientId: string | null
  /** The API, if this version of it can be decoded. The reader is then positioned at the body. */
  readonly api: Api | undefined
}

/** Decodes a request header. Leaves the reader at the body, or after the client id if `api` is undefined. */
export const decodeRequestHeader = (reader: Reader): RequestHeader => {
  const apiKey = reader.int16()
  const apiVersion = reader.int16()
  const correlationId = reader.int32()
  const clientId = reader.nullableString()
  const known = apis.get(apiKey) ?? privateApis.get(apiKey)
  const api = known?.serves(apiVersion) === true ? known : undefined
  if (api !== undefined && api.requestHeaderVersion(apiVersion) === 2) reader.skipTags()
  return { apiKey, apiVersion, correlationId, clientId, api }
}

export interface DecodedRequest {
  readonly header: RequestHeader
  readonly api: Api
  /** The decoded request body. */
  readonly value: unknown
}

/**
 * Decodes the request frame in `[start, end)`. Throws `ProtocolError` if it is malformed or its API or version is not
 * supported.
 */
export const decodeRequest = (bytes: Uint8Array, start: number, end: number): DecodedRequest => {
  const reader = new Reader(bytes, start, end)
  const header = decodeRequestHeader(reader)
  const { api, apiKey, apiVersion } = header
  if (api === undefined) throw new ProtocolError(`API key ${apiKey} version ${apiVersion} is not supported`)
  return { header, api, value: codecOf(api.request, apiVersion).decode(reader) }
}
