import type { RawObject } from "../model/raw-object";
import type { NodeKind } from "../model/inputs";
import type { NodeOutputs } from "../state/outputs";
import type { Departure } from "./departures";

/**
 * A change to a node resource that `pulumi preview` plans. `inputs` are the new inputs, and `old` is the stored state.
 * The inputs have passed `check`, but are an untyped object (`RawObject`) because they may hold Pulumi's unknown values.
 */
export type PlannedChange =
    | { readonly action: "create"; readonly kind: NodeKind; readonly inputs: RawObject }
    | { readonly action: "update"; readonly kind: NodeKind; readonly inputs: RawObject; readonly old: NodeOutputs }
    | {
          readonly action: "replace";
          readonly kind: NodeKind;
          readonly inputs: RawObject;
          readonly old: NodeOutputs;
          /** Pulumi's `deleteBeforeReplace`. */
          readonly deletesFirst: boolean;
      }
    | (Departure & {
          readonly action: "delete";
          readonly kind: NodeKind;
          /**
           * The inputs of a node that stays in the program, from the same pool or control plane if possible.
           *
           * In a preview, Pulumi does not call the provider for a deleted resource. If the program drops w2 and keeps
           * w1, the provider notices during w1's `check` that w2 is gone. The preview of w2's delete then uses the
           * controller addresses and SSH credentials in w1's inputs.
           */
          readonly remainingNodeInputs: RawObject;
      });
