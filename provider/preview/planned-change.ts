import type { Bag } from "../model/bag";
import type { NodeKind } from "../model/inputs";
import type { NodeOutputs } from "../state/outputs";

/** A step that the engine plans for a node. `inputs` are checked, and may hold unknown values. */
export type PlannedChange =
    | { readonly action: "create"; readonly kind: NodeKind; readonly inputs: Bag }
    | { readonly action: "update"; readonly kind: NodeKind; readonly inputs: Bag; readonly old: NodeOutputs }
    | {
          readonly action: "replace";
          readonly kind: NodeKind;
          readonly inputs: Bag;
          readonly old: NodeOutputs;
          readonly deletesFirst: boolean;
      }
    | {
          readonly action: "delete";
          readonly kind: NodeKind;
          readonly owner: string;
          readonly host: string | undefined;
          /** Pulumi previews no deletes, so these are the inputs of another node: of the same component, if it has one left. */
          readonly seenBy: Bag;
      };
