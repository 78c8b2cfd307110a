/** Finds what lets a controller claim a virtual IP. The texts may hold secrets, so only their sources are reported. */
import { haveCommonAddress } from "../../model/addresses";
import type { HostNetworkPod } from "../../model/checks/system-pods";
import { containsAddress } from "./pinned-address";

export interface ClaimFacts {
    /** Those of control plane load balancing in the controller's k0s.yaml. */
    readonly k0sAddresses: readonly string[];
    readonly keepalivedFiles: readonly { readonly path: string; readonly text: string }[];
    readonly pods: readonly HostNetworkPod[];
}

/** A client of the address, such as a CNI, names it in a URL or in a setting like `KUBERNETES_SERVICE_HOST`. */
const CLIENT_SETTING = /^[^=]*(host|server|master)[^=]*=|:\/\//i;

export function findClaims(address: string, { k0sAddresses, keepalivedFiles, pods }: ClaimFacts): string[] {
    const isClaim = (setting: string): boolean => !CLIENT_SETTING.test(setting) && containsAddress(setting, address);
    return [
        ...(haveCommonAddress([address], k0sAddresses) ? ["`controlPlaneLoadBalancing` in k0s.yaml"] : []),
        ...keepalivedFiles
            .filter(({ text }) => containsAddress(text.replace(/[#!].*/g, ""), address))
            .map(({ path }) => path),
        ...pods.filter(({ settings }) => settings.some(isClaim)).map(({ name }) => `pod ${name}`),
    ];
}
