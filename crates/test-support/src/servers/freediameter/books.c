/* An extension of freeDiameter that answers credit control, accounting and Sh, and keeps books.
 *
 * freeDiameter parses each request and checks it against its own dictionaries and rules. Several
 * daemons may share one folder, which is the argument of the extension:
 *
 *   booked/     a symbolic link for each Session-Id and request number, whose target is the entry.
 *               Making a link is atomic, so the first request counts and no daemon holds a lock.
 *   journal     a line for each request that arrived, duplicates included
 *   mute-N      while it exists, requests of this type are booked and get no answer
 *   busy-HOST   while it exists, the daemon of this name answers DIAMETER_TOO_BUSY
 *
 * The credit of an account is the first number in its name, in seconds.
 */

#include <freeDiameter/extension.h>

#include <fcntl.h>
#include <unistd.h>

#define TGPP 10415
#define SH 16777217
#define DICT fd_g_config->cnf_dict
#define MUST(call) do { if ((call) != 0) { fprintf(stderr, "%s failed\n", #call); abort(); } } while (0)

static int folder;

/* The first AVP with this code, at any depth. */
static union avp_value *find(struct msg *message, vendor_id_t vendor, avp_code_t code) {
    struct avp *avp = NULL;
    struct avp_hdr *head;
    MUST(fd_msg_browse(message, MSG_BRW_WALK, &avp, NULL));
    while (avp) {
        MUST(fd_msg_avp_hdr(avp, &head));
        if (head->avp_code == code && head->avp_vendor == vendor) return head->avp_value;
        MUST(fd_msg_browse(avp, MSG_BRW_WALK, &avp, NULL));
    }
    return NULL;
}

static uint32_t number(struct msg *message, vendor_id_t vendor, avp_code_t code) {
    union avp_value *value = find(message, vendor, code);
    return value ? value->u32 : 0;
}

static void text(struct msg *message, vendor_id_t vendor, avp_code_t code, char to[200]) {
    union avp_value *value = find(message, vendor, code);
    if (value) snprintf(to, 200, "%.*s", (int)value->os.len, value->os.data);
}

static struct avp *add(void *parent, vendor_id_t vendor, avp_code_t code, union avp_value *value) {
    struct dict_avp_request wanted = { vendor, code, NULL };
    struct dict_object *model;
    struct avp *avp;
    MUST(fd_dict_search(DICT, DICT_AVP, AVP_BY_CODE_AND_VENDOR, &wanted, &model, ENOENT));
    MUST(fd_msg_avp_new(model, 0, &avp));
    if (value) MUST(fd_msg_avp_setvalue(avp, value));
    MUST(fd_msg_avp_add(parent, MSG_BRW_LAST_CHILD, avp));
    return avp;
}

static void add_number(void *parent, avp_code_t code, uint32_t number) {
    add(parent, 0, code, &(union avp_value){ .u32 = number });
}

static int exists(const char *kind, const char *which) {
    char name[300];
    snprintf(name, sizeof name, "%s-%s", kind, which);
    return faccessat(folder, name, F_OK, 0) == 0;
}

/* Writes a request down. Accounting has its own codes for the type and the number. */
static void book(struct msg *request, struct msg_hdr *head, const char *user, uint32_t type,
                 uint32_t count) {
    char session[200] = "", origin[200] = "", tariff[200] = "-", line[1200], name[300];
    DiamId_t peer;
    size_t peer_length;
    MUST(fd_msg_source_get(request, &peer, &peer_length));
    text(request, 0, 263, session);
    text(request, 0, 264, origin);
    text(request, 32473, 1, tariff);
    int length = snprintf(line, sizeof line, "%s %s %u %d %s/%08x %s %u %u %s %u %s\n",
                          fd_g_config->cnf_diamid, peer, head->msg_code,
                          !!(head->msg_flags & CMD_FLAG_RETRANSMIT), origin, head->msg_eteid,
                          session, type, count, user, number(request, 0, 420), tariff);
    snprintf(name, sizeof name, "booked/%s;%u", session, count);
    MUST(symlinkat(line, folder, name) != 0 && errno != EEXIST);
    int journal = openat(folder, "journal", O_WRONLY | O_APPEND | O_CREAT, 0600);
    MUST(write(journal, line, length) != length);
    close(journal);
}

static void credit(struct msg *answer, const char *user, uint32_t type, uint32_t count) {
    int seconds = atoi(user + strcspn(user, "0123456789"));
    add_number(answer, 268, type == 1 && seconds == 0 ? 4012 : 2001);
    add_number(answer, 258, 4);
    add_number(answer, 416, type);
    add_number(answer, 415, count);
    if (type == 1 && seconds > 0)
        add_number(add(add(answer, 0, 456, NULL), 0, 431, NULL), 420, seconds);
}

static void subscriber(struct msg *answer, const char *user) {
    char data[400];
    add_number(answer, 277, 1);
    if (strstr(user, "stranger")) {
        struct avp *result = add(answer, 0, 297, NULL);
        add_number(result, 266, TGPP);
        add_number(result, 298, 5001);
        return;
    }
    add_number(answer, 268, 2001);
    size_t length = snprintf(data, sizeof data,
        "<Sh-Data><RepositoryData><ServiceIndication>barring</ServiceIndication>"
        "<SequenceNumber>0</SequenceNumber><ServiceData><barred>%s</barred></ServiceData>"
        "</RepositoryData></Sh-Data>", strstr(user, "barred") ? "true" : "false");
    add(answer, TGPP, 702, &(union avp_value){ .os = { (uint8_t *)data, length } });
}

static int serve(struct msg **message, struct avp *avp, struct session *session, void *opaque,
                 enum disp_action *action) {
    struct msg *request = *message;
    struct msg_hdr *head;
    char user[200] = "-", kind[12];
    MUST(fd_msg_hdr(request, &head));
    uint32_t code = head->msg_code;
    uint32_t type = number(request, 0, code == 271 ? 480 : 416);
    uint32_t count = number(request, 0, code == 271 ? 485 : 415);
    text(request, 0, 444, user);
    text(request, TGPP, 831, user);
    text(request, TGPP, 601, user);
    *action = DISP_ACT_SEND;
    if (exists("busy", fd_g_config->cnf_diamid)) {
        MUST(fd_msg_new_answer_from_req(DICT, message, MSGFL_ANSW_ERROR));
        return fd_msg_rescode_set(*message, "DIAMETER_TOO_BUSY", NULL, NULL, 1);
    }
    snprintf(kind, sizeof kind, "%u", type);
    /* It is asked first, so that a request in the journal has been answered or not for good. */
    int is_mute = exists("mute", kind);
    book(request, head, user, type, count);
    if (is_mute) {
        *message = NULL;
        return fd_msg_free(request);
    }
    MUST(fd_msg_new_answer_from_req(DICT, message, 0));
    MUST(fd_msg_add_origin(*message, 0));
    if (code == 272) {
        credit(*message, user, type, count);
    } else if (code == 271) {
        add_number(*message, 268, 2001);
        add_number(*message, 480, type);
        add_number(*message, 485, count);
    } else {
        subscriber(*message, user);
    }
    return 0;
}

/* Adds an AVP, unless the dictionaries of freeDiameter have it. */
static void define(vendor_id_t vendor, avp_code_t code, char *name, enum dict_avp_basetype type) {
    struct dict_avp_request wanted = { vendor, code, NULL };
    struct dict_avp_data data = { code, vendor, name, AVP_FLAG_VENDOR, AVP_FLAG_VENDOR, type };
    struct dict_object *known = NULL;
    MUST(fd_dict_search(DICT, DICT_AVP, AVP_BY_CODE_AND_VENDOR, &wanted, &known, 0));
    if (!known) MUST(fd_dict_new(DICT, DICT_AVP, &data, NULL, NULL));
}

static void offer(application_id_t id, struct dict_object *vendor) {
    struct disp_when when = { 0 };
    MUST(fd_dict_search(DICT, DICT_APPLICATION, APPLICATION_BY_ID, &id, &when.app, ENOENT));
    MUST(fd_disp_register(serve, DISP_HOW_APPID, &when, NULL, NULL));
    MUST(fd_disp_app_support(when.app, vendor, id != 3, id == 3));
}

/* Any peer of the test's realm may connect, without TLS too. */
static int admit(struct peer_info *peer, int *verdict, int (**after_tls)(struct peer_info *)) {
    *verdict = strstr(peer->pi_diamid, ".example.net") ? 1 : -1;
    peer->config.pic_flags.sec = PI_SEC_NONE;
    return 0;
}

static int begin(char *path) {
    struct dict_object *tgpp, *sh;
    vendor_id_t id = TGPP;
    uint8_t mask = CMD_FLAG_REQUEST | CMD_FLAG_PROXIABLE;
    MUST((folder = open(path, O_RDONLY | O_DIRECTORY)) < 0);
    MUST(fd_dict_search(DICT, DICT_VENDOR, VENDOR_BY_ID, &id, &tgpp, ENOENT));
    MUST(fd_dict_new(DICT, DICT_APPLICATION, (&(struct dict_application_data){ SH, "Sh" }), tgpp, &sh));
    MUST(fd_dict_new(DICT, DICT_COMMAND, (&(struct dict_cmd_data){ 306, "User-Data-Request", mask, mask }), sh, NULL));
    MUST(fd_dict_new(DICT, DICT_COMMAND, (&(struct dict_cmd_data){ 306, "User-Data-Answer", mask, CMD_FLAG_PROXIABLE }), sh, NULL));
    define(TGPP, 601, "Public-Identity", AVP_TYPE_OCTETSTRING);
    define(TGPP, 700, "User-Identity", AVP_TYPE_GROUPED);
    /* The vendor number that RFC 5612 keeps for documentation. */
    MUST(fd_dict_new(DICT, DICT_VENDOR, (&(struct dict_vendor_data){ 32473, "Example" }), NULL, NULL));
    define(32473, 1, "Example-Tariff", AVP_TYPE_OCTETSTRING);
    /* freeDiameter leaves loopback out of `ListenOn`, and would listen on all addresses. */
    struct sockaddr_in loopback = { AF_INET, 0, { htonl(INADDR_LOOPBACK) } };
    MUST(fd_ep_add_merge(&fd_g_config->cnf_endpoints, (sSA *)&loopback, sizeof loopback,
                         EP_FL_CONF | EP_ACCEPTALL));
    offer(3, NULL);
    offer(4, NULL);
    offer(SH, tgpp);
    return fd_peer_validate_register(admit);
}

EXTENSION_ENTRY("books", begin, "dict_dcca_3gpp");
