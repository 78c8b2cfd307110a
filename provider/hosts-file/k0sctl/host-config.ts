import { undefinedIfEmpty } from "../../basics/omit-undefined";
import { isSameAddress } from "../../model/addresses";
import { objectOrEmpty, type RawObject } from "../../model/raw-object";
import { withField } from "../../model/settings/config-fields";
import type { Field } from "./field";

/**
 * Translates a host's `k0s.config`. k0sctl merges it over the cluster's configuration, as pulumi-mke does with
 * `k0sConfig`, but that input must not contain the host's addresses. `declaredAddress` is the host's `privateAddress`.
 */
export function readHostConfig(k0s: Field, role: string, declaredAddress: string | undefined): RawObject {
    const config = k0s.child("config");
    k0s.rejectUnreadChildren();
    let k0sConfig = objectOrEmpty(config.data());
    if (config.isSet && !config.isMap) config.error("k0s.config must be a map");
    else if (config.isSet && role === "worker") config.error("k0s.config requires a controller role");
    const take = (...path: string[]): Field => {
        k0sConfig = withField(k0sConfig, path, undefined);
        return path.reduce((field, name) => field.child(name), config);
    };
    const peer = take("spec", "storage", "etcd", "peerAddress");
    const privateAddress = declaredAddress ?? peer.text();
    const isOtherAddress = (field: Field): boolean =>
        field.isSet &&
        !isSameAddress(field.expandVariables(field.text() ?? ""), field.expandVariables(privateAddress ?? ""));
    if (isOtherAddress(peer))
        peer.error("peerAddress differs from privateAddress or --node-ip; pulumi-mke uses one address for all");
    // This address does not move etcd's member. As `privateAddress`, it could therefore replace the controller.
    const api = take("spec", "api", "address");
    if (isOtherAddress(api))
        api.warn("spec.api.address is not converted: a new controller uses privateAddress, for etcd and the API alike");
    // k0sctl adds these names to the cluster's, whereas a list in `k0sConfig` would replace those.
    const sans = take("spec", "api", "sans");
    if (sans.data() !== undefined)
        sans.warn("spec.api.sans is not converted; list the names of all controllers in the input k0sConfig");
    return { privateAddress, k0sConfig: role === "worker" ? undefined : undefinedIfEmpty(k0sConfig) };
}
