/**
 * A row of the permission tables for Kafka's APIs. The needs come from the table "Operations and Resources on Protocols"
 * in Kafka's documentation. A comment gives the source where that table is incomplete or out of date. The needs and
 * the errors of denials are those of Apache Kafka 4.3.1 with its StandardAuthorizer.
 */
import type { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import type { Fixture, Step } from "./Fixture.ts"
import type { Needs, Resource } from "./Grants.ts"
import type { ApiName, RequestOf, ResponseOf } from "./SecuredNode.ts"

interface Details<Name> {
  request(f: Fixture, version: number): RequestOf<Name>
  readonly variant?: string
  readonly given?: ReadonlyArray<Step>
  readonly from?: number
  readonly upTo?: number
  /** Whether the allowed request changes the fixture's state. */
  readonly changes?: boolean
  /** The error of a denial, if it is not that of the resource. */
  readonly denied?: keyof typeof ErrorCode
  /** The error that the request gets although it is allowed. */
  readonly allowed?: keyof typeof ErrorCode
  /** For a response that is filtered without an error: the text that only an allowed response contains. */
  readonly lists?: (f: Fixture) => string
  /** The resource whose denial is an error although the response is filtered, because the request names it. */
  readonly names?: Resource
  after?(f: Fixture, response: ResponseOf<Name>): void
}

export interface KafkaRow extends Details<ApiName> {
  readonly api: ApiName
  readonly needs: Needs
}

export const reads = <Name extends ApiName>(api: Name, needs: Needs, details: Details<Name>): KafkaRow =>
  ({ api, needs, ...details }) as KafkaRow

export const changes: typeof reads = (api, needs, details) => reads(api, needs, { ...details, changes: true })
