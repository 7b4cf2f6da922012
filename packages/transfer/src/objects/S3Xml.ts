/** The little XML that S3 needs. The elements that are read have no attributes, and do not nest in themselves. */

const ENTITIES: Readonly<Record<string, string>> = { amp: "&", lt: "<", gt: ">", quot: '"', apos: "'" }

export const escapeXml = (text: string): string => text.replace(/[&<>"']/g, (one) => `&#${one.charCodeAt(0)};`)

const unescapeXml = (text: string): string =>
  text.replace(
    /&(?:(amp|lt|gt|quot|apos)|#(\d{1,6}|x[\da-fA-F]{1,5}));/g,
    (_, name: string, code: string) => ENTITIES[name] ?? String.fromCodePoint(Number(`0${code}`))
  )

/** Returns the XML inside each complete element with this name. */
export const elementsOf = (xml: string, name: string): ReadonlyArray<string> =>
  xml
    .split(`<${name}>`)
    .slice(1)
    .flatMap((rest) => rest.split(`</${name}>`, 2).slice(0, -1))

/** Returns the text of the first element with this name. */
export const textOf = (xml: string, name: string): string | undefined => elementsOf(xml, name).map(unescapeXml)[0]

/** Whether the document ends with the end of this root element. */
export const isComplete = (xml: string, root: string): boolean =>
  new RegExp(`(</${root}>|<${root}[^<>]*/>)$`).test(xml.trimEnd().slice(-500))
