import { objectOrEmpty } from "../../model/raw-object";
import { declaredValuesOf, networkRangesOf, type SettingSources } from "../../model/settings/values";
import { type Refusal, refuse } from "../plans/refusal";
import { isSameFamily } from "./names";

/**
 * Without an external address, an API server publishes its own address in the `kubernetes` Service, and exits if that is
 * of another family. `own` has the controller's settings, and `cluster` those of an existing controller.
 */
export function refuseAddressFamily(
    address: string,
    own: SettingSources,
    cluster: SettingSources,
): Refusal | undefined {
    const [range = ""] = networkRangesOf(cluster).services;
    if (declaredValuesOf(own).get("spec.api.externalAddress") || isSameFamily(address, range)) return undefined;
    const what = `its API address would be ${address}, which is not of the address family of the Service range ${range}`;
    return {
        ...refuse(what, []),
        advice: "Set `privateAddress` to an address of that family, which the machine must have.",
    };
}

/** The settings of a cluster that is yet to be bootstrapped. With dual stack, `address` decides the primary family. */
export function withApiAddress({ k0sConfig }: SettingSources, address: string): SettingSources {
    const spec = objectOrEmpty(objectOrEmpty(k0sConfig)["spec"]);
    return { k0sConfig: { spec: { ...spec, api: { ...objectOrEmpty(spec["api"]), address } } } };
}
