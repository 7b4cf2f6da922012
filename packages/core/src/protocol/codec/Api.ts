/**
 * A Kafka API: its key, its request and response messages, and the versions advertised to clients.
 *
 * The descriptors define which versions can be decoded; an `Api` defines which versions ApiVersions advertises. The two
 * differ for a few APIs because of client behavior, which is explained where the API is declared.
 */
import { includes, type Message, OPEN, type Partially, type VersionRange } from "./Descriptor.ts"
import type { Destination, OpenDestination } from "./Destination.ts"

export interface Api<out Req = unknown, out Res = unknown> {
  readonly key: number
  readonly name: string
  /**
   * Whether the purpose of a request is to change something, even if only a member's session. A dry run sends no such
   * request. A lookup that creates a missing topic on the way, as Metadata and FindCoordinator can, does not count.
   */
  readonly changesState: boolean
  /** Takes a request of this API. The type does not say so, because every API must also be an `Api<unknown>`. */
  readonly goesTo: (request: never) => Destination | OpenDestination
  readonly request: Message<Req>
  readonly response: Message<Res>
  /** Lowest version that ApiVersions advertises. */
  readonly minVersion: number
  /** Highest version that ApiVersions advertises. */
  readonly maxVersion: number
  /** The first version with compact lengths and tag sections, in both directions. Undefined if there is none. */
  readonly flexibleFrom: number | undefined
  /** Whether a request of this version can be decoded and served. */
  readonly serves: (version: number) => boolean
  /** 2 = with a tag section, 1 = without. */
  readonly requestHeaderVersion: (version: number) => 1 | 2
  /** 1 = with a tag section, 0 = correlation id only. */
  readonly responseHeaderVersion: (version: number) => 0 | 1
  /** Only for a private call: the Kafka API under which metrics, traces and the audit log report it. */
  readonly reportedAs?: Api
}

export interface ApiOptions<Req> {
  readonly goesTo: (request: Partially<Req>) => Destination | OpenDestination
  /** The advertised minimum, if it differs from the descriptor's lowest version. */
  readonly minVersion?: number
  /** The advertised maximum, if the descriptor's newest version is still unstable in Kafka. */
  readonly maxVersion?: number
  /**
   * Whether the response header has no tag section in any version. This is true for ApiVersions, because the client
   * does not yet know what the broker supports.
   */
  readonly plainResponseHeader?: true
}

const flexibleFrom = (range: VersionRange): number | undefined => (range.last === OPEN ? range.first : undefined)

const apiMaker =
  (changesState: boolean) =>
  <Req, Res, Name extends string>(
    key: number,
    name: Name,
    request: Message<Req>,
    response: Message<Res>,
    options: ApiOptions<NoInfer<Req>>
  ): Api<Req, Res> & { readonly name: Name } => {
    const maxVersion = options.maxVersion ?? request.versions.last
    return {
      key,
      name,
      changesState,
      goesTo: options.goesTo,
      request,
      response,
      minVersion: options.minVersion ?? request.versions.first,
      maxVersion,
      flexibleFrom: flexibleFrom(request.flexible),
      serves: (version) => version >= request.versions.first && version <= maxVersion,
      requestHeaderVersion: (version) => (includes(request.flexible, version) ? 2 : 1),
      responseHeaderVersion: (version) =>
        options.plainResponseHeader !== true && includes(response.flexible, version) ? 1 : 0
    }
  }

export const readingApi = apiMaker(false)
export const changingApi = apiMaker(true)
