/**
 * Describes the bundled packages as a CycloneDX software bill of materials. The package declares no dependencies, so
 * scanners learn of them only from this file. It has no timestamp, so the same sources give the same file.
 */
import { Contrib, Enums, Models, Serialize, Spec } from "@cyclonedx/cyclonedx-library"
import { PackageURL } from "packageurl-js"
import parseLicense from "spdx-expression-parse"
import type { Manifest } from "./Packages.ts"

const { Builders, Factories } = Contrib.FromNodePackageJson
const builder = new Builders.ComponentBuilder(
  new Factories.ExternalReferenceFactory(),
  new Contrib.License.Factories.LicenseFactory(parseLicense)
)

function componentOf(manifest: Manifest, type: Enums.ComponentType): Models.Component {
  const component = builder.makeComponent(manifest, type)!
  component.purl = new PackageURL("npm", component.group, component.name, component.version).toString()
  component.bomRef.value = component.purl
  return component
}

export function sbom(own: Manifest, bundled: ReadonlyArray<Manifest>): string {
  const root = componentOf(own, Enums.ComponentType.Application)
  const bom = new Models.Bom({ metadata: new Models.Metadata({ component: root }) })
  for (const manifest of new Map(bundled.map((one) => [`${one.name}@${one.version}`, one])).values()) {
    const component = componentOf(manifest, Enums.ComponentType.Library)
    bom.components.add(component)
    root.dependencies.add(component.bomRef)
  }
  const serializer = new Serialize.JsonSerializer(new Serialize.JSON.Normalize.Factory(Spec.Spec1dot6))
  return serializer.serialize(bom, { sortLists: true, space: 2 })
}
