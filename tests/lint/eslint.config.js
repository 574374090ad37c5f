// The settings of ESLint. `./build.sh lint` copies this file to build/eslint, and runs ESLint in the root of the tree.
import fs from "node:fs";

import js from "@eslint/js";
import * as espree from "espree";
import globals from "globals";

const PAGE_SCRIPTS = "modules/roles/http/page/**/*.js";

/* The build joins the scripts of the web UI, so each script sees the top-level names of the others. */
function listPageNames() {
    const statements = fs.globSync(PAGE_SCRIPTS).flatMap(path => espree.parse(fs.readFileSync(path, "utf8"), {ecmaVersion: "latest"}).body);
    return Object.fromEntries(statements.flatMap(statement =>
        (statement.declarations ?? [statement]).filter(declaration => declaration.id?.name).map(declaration =>
            [declaration.id.name, statement.kind === "let" ? "writable" : "readonly"])));
}

export default [
    js.configs.recommended,
    {ignores: [PAGE_SCRIPTS], languageOptions: {globals: globals.nodeBuiltin}},
    {
        files: [PAGE_SCRIPTS],
        languageOptions: {sourceType: "script", globals: {...globals.browser, ...listPageNames()}},
        rules: {"no-redeclare": ["error", {builtinGlobals: false}], "no-unused-vars": ["error", {vars: "local"}]},
    },
];
