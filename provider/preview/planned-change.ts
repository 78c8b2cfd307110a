import type { Bag } from "../model/bag";
import type { NodeKind } from "../model/inputs";
import type { NodeOutputs } from "../state/outputs";

/** A step that Pulumi plans for a node. `inputs` have passed `check`, but may hold unknown values. */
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
          /**
           * The inputs of the node whose `check` revealed this delete, from the same component if possible. Pulumi does
           * not call the provider for the deleted node in a preview.
           */
          readonly remainingNodeInputs: Bag;
      };
