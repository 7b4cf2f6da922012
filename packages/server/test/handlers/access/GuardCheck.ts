/** Runs one guard on a node with the topics a, b and c. */
import { atOnce } from "@chronik-effect/core/base/Work.ts"
import { defaultBrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { emptyImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { replay } from "@chronik-effect/core/metadata/Replay.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Message, Partially } from "@chronik-effect/core/protocol/codec/Descriptor.ts"
import { codecOf } from "@chronik-effect/core/protocol/codec/Message.ts"
import { Reader } from "@chronik-effect/core/protocol/codec/Reader.ts"
import { Writer } from "@chronik-effect/core/protocol/codec/Writer.ts"
import { type Acl, ResourceType } from "@chronik-effect/core/security/Acl.ts"
import { Authorizer } from "@chronik-effect/core/security/Authorizer.ts"
import { Access } from "@chronik-effect/server/handlers/access/Access.ts"
import type { Verdict } from "@chronik-effect/server/handlers/access/Guard.ts"
import { GUARDS } from "@chronik-effect/server/handlers/access/Guards.ts"
import { callerOf } from "../Caller.ts"

export const image = ["a", "b", "c"].reduce(
  (before, name) =>
    replay(
      before,
      {
        _tag: "CreateTopic",
        name,
        topicId: `${name.repeat(21)}A`,
        internal: false,
        partitions: [{ replicas: [1], isr: [1], leader: 1 }],
        configs: []
      },
      before.offset
    ).image,
  emptyImage("c")
)

export const may = (operation: number, resourceName: string, resourceType: number = ResourceType.TOPIC): Acl => ({
  resourceType,
  patternType: 3,
  resourceName,
  principal: "User:*",
  host: "*",
  operation,
  permission: 3
})

/** Returns a message as a peer would decode it. */
export const onWire = (message: Message<unknown>, version: number, value: object): object => {
  const writer = new Writer()
  codecOf(message, version).encode(writer, value)
  const bytes = Buffer.concat(writer.finish())
  return codecOf(message, version).decode(new Reader(bytes, 0, bytes.length)) as object
}

const BROKER = defaultBrokerConfig()

export const accessOf = (version: number, acls: ReadonlyArray<Acl>, metadata = image, broker = BROKER): Access =>
  new Access(new Authorizer({ superUsers: new Set(), allowUnlisted: false }, acls), callerOf(version), metadata, broker)

/** Returns the request that reaches the handler, and the final response. */
export const checkWith = <Req extends object, Res extends object>(
  access: Access,
  api: Api<Req, Res>,
  request: object,
  handled: Partially<Res> = {} as Partially<Res>
): { readonly request: object | undefined; readonly response: Partially<Res> } => {
  const verdict = GUARDS.get(api.key)!.check(request as never, access) as Verdict<Req, Res>
  if (verdict === undefined) return { request, response: handled }
  if ("response" in verdict) return { request: undefined, response: verdict.response }
  return {
    request: verdict.request,
    response: "finish" in verdict ? verdict.finish(handled) : atOnce(verdict.finishing(handled))
  }
}

export const check = <Req extends object, Res extends object>(
  api: Api<Req, Res>,
  version: number,
  request: object,
  acls: ReadonlyArray<Acl>,
  handled?: Partially<Res>
) => checkWith(accessOf(version, acls), api, request, handled)
