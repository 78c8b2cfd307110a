import assert from "node:assert/strict";
import { describe, it } from "mocha";
import { InteractivePrompts } from "../../../provider/adapters/ssh/interactive-prompts";

describe("keyboard-interactive prompts", () => {
    const hidden = (prompt: string): { prompt: string; echo: boolean } => ({ prompt, echo: false });

    it("get the password only for the first hidden prompt and its repetitions", () => {
        const questions = new InteractivePrompts("open sesame");
        assert.deepEqual(questions.respondTo([{ prompt: "Login: ", echo: true }, hidden("Password: ")]), [
            "",
            "open sesame",
        ]);
        assert.deepEqual(questions.respondTo([hidden("Password: ")]), ["open sesame"]);
        assert.deepEqual(questions.respondTo([hidden("New password: ")]), [""]);
        assert.equal(questions.unansweredPrompt, "New password:");
    });

    it("get empty responses if there is no password", () => {
        assert.deepEqual(new InteractivePrompts(undefined).respondTo([hidden("Password: ")]), [""]);
    });
});
