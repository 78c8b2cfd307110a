/** Stands in for `pulumi stack export`, which the provider runs to read resources that the engine has not shown it. */
import type { StoredResource } from "../../../provider/adapters/local/stack-state";
import { nodeKindOf } from "../../../provider/model/inputs";
import { buildNodeUrn } from "../../../provider/model/owner";
import type { RawObject } from "../../../provider/model/raw-object";

const ENCRYPTED = { ciphertext: "v1:unreadable" };

export function exportResource(name: string, outs: RawObject): StoredResource {
    const isNode = "status" in outs;
    return {
        urn: isNode ? buildNodeUrn(String(outs["owner"]), nodeKindOf(outs["role"])) : name,
        outputs: { ...outs, connection: ENCRYPTED, cluster: ENCRYPTED },
        retainOnDelete: false,
    };
}
