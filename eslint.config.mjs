import tseslint from "typescript-eslint";

/** Layout belongs to Prettier; these rules look for mistakes, with types. */
export default tseslint.config(
    // The packages that the examples need are not here: test/docs/examples.test.ts has their types checked.
    { ignores: ["dist/", "node_modules/", "examples/", "**/*.js", "**/*.cjs", "**/*.mjs"] },
    {
        files: ["**/*.ts"],
        extends: [...tseslint.configs.strictTypeChecked],
        languageOptions: { parserOptions: { project: "./tsconfig.json", tsconfigRootDir: import.meta.dirname } },
        linterOptions: { reportUnusedDisableDirectives: "error" },
        rules: {
            eqeqeq: "error",
            "@typescript-eslint/consistent-type-imports": ["error", { disallowTypeAnnotations: false }],
            "@typescript-eslint/no-confusing-void-expression": [
                "error",
                { ignoreArrowShorthand: true, ignoreVoidReturningFunctions: true },
            ],
            // Source is annotated on purpose, also where the compiler could infer the type.
            "@typescript-eslint/no-unnecessary-type-annotations": "off",
            "@typescript-eslint/no-unused-vars": [
                "error",
                { argsIgnorePattern: "^_", varsIgnorePattern: "^_", ignoreRestSiblings: true },
            ],
            // An async method without `await` turns what it throws into a rejection, as its interface promises.
            "@typescript-eslint/require-await": "off",
            "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
            "@typescript-eslint/switch-exhaustiveness-check": [
                "error",
                { considerDefaultExhaustiveForUnions: true, requireDefaultForNonUnion: true },
            ],
        },
    },
    {
        // The only places that load by name when called: what is loaded decides how fast a preview is, and whose SDK it is.
        files: [
            ...["sdk/stub.ts", "sdk/program-sdk.ts", "sdk/functions.ts", "sdk/hosts-file.ts"],
            "sdk/components/empty-control-plane.ts",
            ...["sdk/machines/hooks.ts", "sdk/machines/final-check.ts"],
            ...[
                "provider/node-provider.ts",
                "provider/bootstrap-provider.ts",
                "provider/join-token-provider.ts",
                "provider/inputs/check.ts",
            ],
            ...["provider/preview/review.ts", "provider/preview/replaced-machines.ts"],
            ...["provider/adapters/ssh/route.ts", "provider/operations/upgrade/target-version.ts"],
        ],
        rules: { "@typescript-eslint/no-require-imports": "off" },
    },
    {
        // client-node's models are classes, of which it takes anything that looks alike.
        files: ["provider/adapters/kube/*.ts", "test/adapters/kube/*.ts"],
        rules: { "@typescript-eslint/no-unsafe-class-instance-assignment": "off" },
    },
    {
        // The stored text has no room for types.
        files: ["sdk/stub.ts"],
        rules: {
            "@typescript-eslint/no-unsafe-call": "off",
            "@typescript-eslint/no-unsafe-member-access": "off",
            "@typescript-eslint/no-unsafe-return": "off",
        },
    },
);
