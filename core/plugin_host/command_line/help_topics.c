/* The pages are installed with the program, so the manual is available on servers that have no
 * source tree. tests/system/cli/test_manual.py checks that every page has a topic. */
#include "core/plugin_host/command_line/help_topics.h"

#include "core/io/machine/program.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/command_line/markdown.h"

#include <ctype.h>
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define WIDTH       80
#define WIDTH_MAX   100
#define TOPIC_INDEX "topics.tsv" /* written by docs/assemble_manual.py */
#define TOPICS_MAX  512

/* ---- topics ---- */

static bool read_document(const char *name, struct hm_buf *text)
{
    char path[PATH_MAX];
    return hm_program_file("../share/hivemind/help", "../../docs/help", name, path) &&
           hm_text_read(path, text);
}

bool hm_document_read(const char *name, struct hm_buf *text)
{
    bool found = read_document(name, text);
    if (!found) {
        hm_print_error("cannot read the manual page share/hivemind/help/%s: %s. Reinstall Hivemind",
                       name, strerror(errno));
    }
    return found;
}

const struct hm_topic *hm_topics(void)
{
    static struct hm_buf index; /* holds the strings of the topics */
    static struct hm_topic topics[TOPICS_MAX + 1];
    if (index.size || !read_document(TOPIC_INDEX, &index)) {
        return topics;
    }
    char *rest = hm_buf_text(&index);
    for (size_t count = 0; rest && count < TOPICS_MAX;) {
        char *line = strsep(&rest, "\n");
        struct hm_topic topic = {.name = strsep(&line, "\t")};
        topic.file = strsep(&line, "\t");
        topic.summary = strsep(&line, "\t");
        topic.heading = line;
        if (topic.summary) {
            topics[count++] = topic;
        }
    }
    return topics;
}

static void print_markdown(struct hm_bytes text)
{
    struct winsize window;
    size_t width =
        ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col ? window.ws_col : WIDTH;
    hm_markdown_print(text, hm_min(width, WIDTH_MAX), isatty(STDOUT_FILENO));
}

/* Returns whether `file` is `name`, with or without ".md". */
static bool is_file_named(const char *file, const char *name)
{
    size_t size = strlen(name);
    return strncasecmp(file, name, size) == 0 &&
           (file[size] == '\0' || strcmp(file + size, ".md") == 0);
}

const struct hm_topic *hm_topic_find(const char *name)
{
    const struct hm_topic *by_file = NULL;
    for (const struct hm_topic *topic = hm_topics(); topic->name; topic++) {
        if (strcmp(topic->name, name) == 0) {
            return topic;
        }
        const char *base_name = basename(topic->file);
        if (!topic->heading &&
            (is_file_named(topic->file, name) || is_file_named(base_name, name))) {
            by_file = topic;
        }
    }
    return by_file;
}

static int report_missing_manual(void)
{
    hm_print_error("cannot find the topic in share/hivemind/help/" TOPIC_INDEX
                   ": the manual is missing or incomplete. Reinstall Hivemind");
    return EXIT_FAILED;
}

int hm_topic_print(const struct hm_topic *topic)
{
    if (!topic) {
        return report_missing_manual();
    }
    HM_LOCAL(hm_buf, text);
    if (!hm_document_read(topic->file, &text)) {
        return EXIT_FAILED;
    }
    struct hm_bytes rest = hm_buf_view(&text);
    struct hm_markdown_section section;
    while (hm_markdown_next_section(&rest, &section)) {
        if (!topic->heading || hm_text_is(section.title, topic->heading)) {
            print_markdown(section.text);
            return EXIT_OK;
        }
    }
    hm_print_error("topic '%s' not found in the manual page %s. Reinstall Hivemind", topic->name,
                   topic->file);
    return EXIT_FAILED;
}

int hm_topics_print(void)
{
    if (!hm_topics()->name) {
        return report_missing_manual();
    }
    for (const struct hm_topic *topic = hm_topics(); topic->name; topic++) {
        printf("  %-22s %s\n", topic->name, topic->summary);
    }
    puts("\n`hivemind help TOPIC` prints a topic.\n"
         "`hivemind help WORD` searches the headings of the manual.");
    return EXIT_OK;
}

/* ---- search ---- */

struct search {
    char *const *words;
    size_t word_count;
    struct hm_buf list; /* one line for each match */
    size_t match_count;
    size_t title_count; /* matches that are the title of a page */
    struct hm_buf best; /* the first matching page, or else the first matching section */
};

static bool contains_word(struct hm_bytes title, const char *word)
{
    size_t size = strlen(word);
    for (size_t i = 0; size && i + size <= title.size; i++) {
        if ((i == 0 || !isalnum(title.data[i - 1])) &&
            strncasecmp((const char *)title.data + i, word, size) == 0) {
            return true;
        }
    }
    return false;
}

static bool matches_heading(const struct search *search, const struct hm_topic *topic,
                            struct hm_bytes title)
{
    for (size_t i = 0; i < search->word_count; i++) {
        const char *word = search->words[i];
        if (strcmp(word, topic->name) != 0 && !contains_word(title, word)) {
            return false;
        }
    }
    return true;
}

static void search_page(struct search *search, const struct hm_topic *topic, struct hm_bytes rest)
{
    struct hm_markdown_section section;
    const uint8_t *matched_end = rest.data; /* a match includes its subsections */
    while (hm_markdown_next_section(&rest, &section)) {
        if (section.text.data < matched_end || !matches_heading(search, topic, section.title)) {
            continue;
        }
        matched_end = section.text.data + section.text.size;
        search->match_count++;
        if (section.level == 1) {
            search->title_count++;
        }
        hm_buf_printf(&search->list, "  %-22s %.*s\n", topic->name, HM_TEXT(section.title));
        if (search->match_count == 1 || (section.level == 1 && search->title_count == 1)) {
            hm_buf_clear(&search->best);
            hm_buf_printf(&search->best, "%.*s", HM_TEXT(section.text));
        }
    }
}

static int print_matches(struct search *search)
{
    if (search->match_count == 0) {
        hm_print_error(
            "no command, help topic or heading matches '%s%s'. `hivemind help` lists the "
            "commands, and `hivemind help " HM_TOPIC_LIST "` lists the topics",
            search->words[0], search->word_count > 1 ? " ..." : "");
        return EXIT_USAGE;
    }
    bool has_best = search->match_count == 1 || search->title_count == 1;
    if (has_best) {
        print_markdown(hm_buf_view(&search->best));
    }
    if (search->match_count > 1) {
        printf("%sMatching topics and headings:\n%s\n"
               "`hivemind help TOPIC` prints a page, and `hivemind help TOPIC WORD` a section.\n",
               has_best ? "\n" : "", hm_buf_text(&search->list));
    }
    return EXIT_OK;
}

int hm_topic_search(char *const *words, size_t count)
{
    if (!hm_topics()->name) {
        return report_missing_manual();
    }
    struct search search = {.words = words, .word_count = count};
    bool is_readable = true;
    for (const struct hm_topic *topic = hm_topics(); is_readable && topic->name; topic++) {
        /* The names of protocol messages would outnumber the useful matches. */
        bool is_skipped = strstr(topic->file, "internals/") && strcmp(words[0], topic->name) != 0;
        if (!topic->heading && !is_skipped) {
            HM_LOCAL(hm_buf, text);
            is_readable = hm_document_read(topic->file, &text);
            search_page(&search, topic, hm_buf_view(&text));
        }
    }
    int exit_code = is_readable ? print_matches(&search) : EXIT_FAILED;
    hm_buf_fini(&search.list);
    hm_buf_fini(&search.best);
    return exit_code;
}
