/* conf_text_test.c - config files as editors and templates write them give the clean file's tree,
 * or a message with place and cause. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "cmd/conf/conf_tree.h"

#define BYTES(literal)                                                                             \
    {                                                                                              \
        .at = (literal), .bytes = sizeof(literal) - 1                                              \
    }
#define NBSP "\xc2\xa0"

static const struct file_case {
    struct text file;
    const char *tree;    /* NULL: the file is refused */
    const char *message; /* Part of the error or of the only warning; NULL: there is none. */
} file_cases[] = {
    /* line ends */
    {BYTES("# c\rm {\r u: 1\r}\r"), "{m:{u:1}}", NULL},
    {BYTES("# c\r\nm: 'x\r\ny'\r\n"), "{m:\"x\ny\"}", NULL},
    {BYTES("# c\xe2\x80\xa8m: 1\xc2\x85n: 2\f\n"), "{m:1,n:2}", NULL},
    {BYTES("m: 1\r\rn: ]"), NULL, "f:3:4: expected a value"},
    /* encodings */
    {BYTES("\xef\xbb\xbfm: 1\n\xef\xbb\xbfn: 2"), "{m:1,n:2}", NULL},
    {BYTES("\xff\xfem\0:\0\xe4\0\r\0\n\0"), "{m:\xc3\xa4}", NULL},
    {BYTES("\xfe\xff\0m\0:\xd8\x3d\xdc\x26"), "{m:\xf0\x9f\x90\xa6}", NULL},
    {BYTES("m\0:\0x\0"), "{m:x}", NULL},
    {BYTES("\0m\0:\0x"), "{m:x}", NULL},
    {BYTES("\xff\xfem\0\n\0x"), NULL, "f:2:1: the file begins as UTF-16"},
    {BYTES("\xff\xfem\0:\0\x3d\xd8"), NULL, "f:1:3: the file begins as UTF-16"},
    {BYTES("\xff\xfe\0\0m\0\0\0"), NULL, "f:1:1: the text has NUL bytes"},
    {BYTES("m: 1\nn\0"), NULL, "f:2:2: the text has NUL bytes"},
    {BYTES("# gr\xfc\xdf\nm:\xa0\xa0x"), "{m:x}", NULL},
    {BYTES("m: gr\xfcn"), "{m:gr\xfcn}", "f:1:1: m: the value has bytes that are not UTF-8"},
    /* spaces and quotes from web pages */
    {BYTES(NBSP "m" NBSP "{" NBSP "p:" NBSP "x" NBSP "}" NBSP), "{m:{p:x}}", NULL},
    {BYTES("m: 1" NBSP "# c\nn: [x," NBSP "y\xe2\x80\x8b]"), "{m:1,n:[x,y]}", NULL},
    {BYTES("m: x" NBSP "y\nn: \"" NBSP "\""), "{m:x" NBSP "y,n:\"" NBSP "\"}", NULL},
    {BYTES("m: voil\xc3\xa0"), "{m:voil\xc3\xa0}", NULL},
    {BYTES("m: \xe2\x80\x9cx"), "{m:\xe2\x80\x9cx}", "m: the value begins with a typographic"},
    {BYTES("```conf\nm: 1\n```"), NULL, "f:1:1: this is a Markdown fence"},
    /* numbers */
    {BYTES("m: 2097152.0, n: 2.097152e+06, o: 1e+06"), "{m:2097152,n:2097152,o:1000000}", NULL},
    {BYTES("m: -1.0, n: 0.5, o: 1e99, p: 1.e5"), "{m:-1,n:0.5f,o:1e+99f,p:1.e5}", NULL},
    /* null */
    {BYTES("{\"m\": null}"), "{}", "f:1:2: m is null, which counts as not given"},
    {BYTES("cluster { name: null }"), "{cluster:{}}", "name is null"},
    {BYTES("m: \"null\""), "{m:\"null\"}", NULL},
    {BYTES("authorization {\n token: null }"), NULL, "f:2:2: token: null is not a value"},
    {BYTES("authorization: null"), NULL, "authorization: null is not a value"},
    {BYTES("P { publish: null }"), NULL, "publish: null is not a value"},
    {BYTES("m: [null]"), NULL, "a list: null is not a value"},
    {BYTES("P: null\nm: $P"), NULL, "'P' can not be found"},
    /* empty files */
    {BYTES(""), "{}", "f:1:1: config has no values or is empty"},
    {BYTES("\xef\xbb\xbf# c\n{}\n"), "{}", "is empty"},
    /* keys given twice */
    {BYTES("m {x: 1}\nn: 1\nm {y: 2}"), "{n:1,m:{y:2}}",
     "f:3:1: \"m\" is given again, so the one at f:1"},
    {BYTES("m { deny: [x], deny: [y, x] }"), "{m:{deny:[y,x]}}", "\"deny\" is given again"},
    {BYTES("V: 1, m: $V, V: 2, n: $V"), "{m:1,V:2,n:2}", NULL},
    {BYTES("m {store_dir: x}\nm: false"), "{m:false}", "is given again"},
    {BYTES("m {user: u, pass: p}\nm {token: t}"), "{m:{token:t}}", "is given again"},
    {BYTES("m {store_dir: x}\nm {max_mem: 1}"), NULL, "drop \"store_dir\" of f:1"},
    {BYTES("m {routes: [x]}\nm {name: y}"), NULL, "drop \"routes\""},
    {BYTES("m {store_dir: x}\nm: enabled"), NULL, "drop \"store_dir\" of f:1"},
    {BYTES("m {user: u, pass: p}\nm {timeout: 1}"), NULL, "f:2:1: \"m\" is given again; it would"},
    {BYTES("m {tls {verify: true}}\nm {tls {}}"), NULL, "drop \"verify\""},
};

static void check_tree(size_t row, const struct conf_tree *tree, const char *expected)
{
    char dump[256] = "";
    struct writer w = writer_over(dump, sizeof dump - 1);
    if (tree->root == NULL) fail_msg("row %zu: %s", row, tree->error);
    conf_tree_dump(tree->root, &w);
    if (strcmp(dump, expected) != 0) fail_msg("row %zu gave %s, not %s", row, dump, expected);
}

static void saved_files_are_read_or_explained(void **state)
{
    (void)state;
    for (size_t row = 0; row < ARRAY_COUNT(file_cases); row++) {
        const struct file_case *c = &file_cases[row];
        struct conf_tree tree;
        int rc = conf_tree_parse(&tree, "f", c->file);
        const char *said = tree.warning_count == 1 ? tree.warnings[0] : "";
        if (c->tree != NULL) check_tree(row, &tree, c->tree);
        if (c->tree == NULL) said = rc != 0 ? tree.error : "it was accepted";
        if (c->message == NULL ? tree.warning_count != 0 : strstr(said, c->message) == NULL)
            fail_msg("row %zu: %s", row, said);
        conf_tree_free(&tree);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(saved_files_are_read_or_explained)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
