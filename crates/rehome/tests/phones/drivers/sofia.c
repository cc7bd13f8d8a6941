// A phone on Sofia-SIP's user agent, over UDP. It negotiates sound, but sends none.
//
// Usage: sofia USER DOMAIN ADDRESS PROXY [PASSWORD]. With a password it registers. A command is a
// line "CALL TARGET VERB" from sofia_driver.py, and the events are those of common.py.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <sofia-sip/nua.h>
#include <sofia-sip/sip_header.h>
#include <sofia-sip/sip_status.h>
#include <sofia-sip/soa.h>
#include <sofia-sip/su_tagarg.h>
#include <sofia-sip/tport_tag.h>

enum { CALLS_MAX = 256 };

static struct {
    nua_handle_t *handle;
    const char *shown;
    // The call whose REFER asked for this one, and the Event of that REFER.
    nua_handle_t *referrer;
    sip_event_t *event;
} calls[CALLS_MAX];
static int count;
static const char *user, *domain, *password;
static nua_t *agent;
// The process is short-lived, so nothing of this is freed.
static su_home_t home[1] = {SU_HOME_INIT(home)};

static void tell(const char *event, int call, int status) {
    printf("{\"event\": \"%s\", \"why\": \"%d\"", event, status);
    if (call) printf(", \"call\": %d", call);
    puts("}");
    fflush(stdout);
}

static int add_call(nua_handle_t *handle, const char *event) {
    if (++count == CALLS_MAX) abort();
    calls[count].handle = handle;
    calls[count].shown = event;
    tell(event, count, 0);
    return count;
}

// Returns 0 for a handle that is no call.
static int call_of(nua_handle_t *handle) {
    int call = count;
    while (call && calls[call].handle != handle) call--;
    return call;
}

static char *address_of(const char *name) {
    return su_sprintf(home, "<sip:%s@%s>", name, domain);
}

static void authenticate(nua_handle_t *handle, const sip_t *sip) {
    const msg_auth_t *challenge = sip->sip_www_authenticate;
    if (!challenge) challenge = sip->sip_proxy_authenticate;
    const char *realm = msg_params_find(challenge->au_params, "realm=");
    char *secret = su_sprintf(home, "Digest:%s:%s:%s", realm, user, password);
    nua_authenticate(handle, NUTAG_AUTH(secret), TAG_END());
}

static void show_state(int call, int status, tagi_t tags[]) {
    int state = nua_callstate_init, audio = SOA_ACTIVE_DISABLED;
    tl_gets(tags, NUTAG_CALLSTATE_REF(state), SOATAG_ACTIVE_AUDIO_REF(audio), TAG_END());
    const char *event = NULL;
    if (state == nua_callstate_proceeding) event = "ringing";
    if (state == nua_callstate_terminated) event = "ended";
    if (state == nua_callstate_ready && audio == SOA_ACTIVE_SENDRECV) event = "talking";
    if (state == nua_callstate_ready && audio == SOA_ACTIVE_SENDONLY) event = "holding";
    if (state == nua_callstate_ready && audio == SOA_ACTIVE_RECVONLY) event = "held";
    if (event && strcmp(event, calls[call].shown)) tell(calls[call].shown = event, call, status);
}

static void take_invite(nua_handle_t *handle, const sip_t *sip) {
    add_call(handle, "incoming");
    if (!sip->sip_replaces) {
        nua_respond(handle, SIP_180_RINGING, TAG_END());
        return;
    }
    nua_handle_t *replaced = nua_handle_by_replaces(agent, sip->sip_replaces);
    nua_respond(handle, replaced ? 200 : 481, NULL, TAG_END());
    if (replaced) nua_bye(replaced, TAG_END());
}

// The old call is left to the transferor, so that a BYE which is lost shows.
static void follow_refer(nua_handle_t *referrer, const sip_t *sip, tagi_t tags[]) {
    const sip_event_t *event = NULL;
    tl_gets(tags, NUTAG_REFER_EVENT_REF(event), TAG_END());
    url_t target = *sip->sip_refer_to->r_url;
    char *headers = target.url_headers ? url_query_as_header_string(home, target.url_headers) : 0;
    target.url_headers = NULL;
    sip_to_t *to = sip_to_create(home, (url_string_t *)&target);
    nua_handle_t *handle = nua_handle(agent, NULL, SIPTAG_TO(to), TAG_END());
    int call = add_call(handle, "calling");
    calls[call].referrer = referrer;
    calls[call].event = sip_event_dup(home, event);
    nua_invite(handle, TAG_IF(headers, SIPTAG_HEADER_STR(headers)), TAG_END());
}

// The library's own NUTAG_NOTIFY_REFER would report the challenge of the INVITE as a final 503.
static void notify_referrer(int call, int status, const char *phrase) {
    nua_notify(calls[call].referrer, SIPTAG_EVENT(calls[call].event),
               NUTAG_SUBSTATE(nua_substate_terminated), SIPTAG_CONTENT_TYPE_STR("message/sipfrag"),
               SIPTAG_PAYLOAD_STR(su_sprintf(home, "SIP/2.0 %d %s\r\n", status, phrase)),
               TAG_END());
    calls[call].referrer = NULL;
}

static void take_notify(int call, const sip_t *sip) {
    int status = 0;
    if (!sip || !sip->sip_payload) return;
    char *body = su_strndup(home, sip->sip_payload->pl_data, sip->sip_payload->pl_len);
    if (sscanf(body, "SIP/2.0 %d", &status) != 1 || status < 200) return;
    tell(status < 300 ? "transferred" : "refused", call, status);
    if (status < 300) nua_bye(calls[call].handle, TAG_END());
}

static void on_event(nua_event_t event, int status, const char *phrase, nua_t *nua,
                     nua_magic_t *magic, nua_handle_t *handle, nua_hmagic_t *handle_magic,
                     const sip_t *sip, tagi_t tags[]) {
    int call = call_of(handle);
    fprintf(stderr, "%s of call %d: %d %s\n", nua_event_name(event), call, status, phrase);
    if ((status == 401 || status == 407) && sip && password) {
        authenticate(handle, sip);
    } else if (event == nua_r_register && status >= 200) {
        tell(status == 200 ? "registered" : "rejected", 0, status);
    } else if (event == nua_i_invite && !call) {
        take_invite(handle, sip);
    } else if (event == nua_i_state && call) {
        show_state(call, status, tags);
    } else if (event == nua_i_refer) {
        follow_refer(handle, sip, tags);
    } else if (event == nua_r_invite && status >= 200 && calls[call].referrer) {
        notify_referrer(call, status, phrase);
    } else if (event == nua_r_refer && status >= 300) {
        tell("refused", call, status);
    } else if (event == nua_i_notify && call) {
        take_notify(call, sip);
    }
}

static void connect_with(nua_handle_t *handle, nua_handle_t *other) {
    sip_replaces_t *replaces = nua_handle_make_replaces(other, home, 0);
    char *query = sip_headers_as_url_query(home, SIPTAG_REPLACES(replaces), TAG_END());
    char *target = url_as_string(home, nua_handle_remote(other)->a_url);
    nua_refer(handle, SIPTAG_REFER_TO_STR(su_sprintf(home, "<%s?%s>", target, query)), TAG_END());
}

static int on_command(su_root_magic_t *magic, su_wait_t *wait, su_wakeup_arg_t *argument) {
    char line[128], target[64], verb[16];
    int call;
    if (!fgets(line, sizeof line, stdin)) exit(0);
    if (sscanf(line, "%d %63s %15[a-z ]", &call, target, verb) != 3 || call > count) abort();
    nua_handle_t *handle = calls[call].handle;
    if (!strcmp(verb, "call")) {
        handle = nua_handle(agent, NULL, SIPTAG_TO_STR(address_of(target)), TAG_END());
        add_call(handle, "calling");
        nua_invite(handle, TAG_END());
    } else if (!strcmp(verb, "answer")) {
        nua_respond(handle, SIP_200_OK, TAG_END());
    } else if (!strcmp(verb, "refuse")) {
        nua_respond(handle, SIP_486_BUSY_HERE, TAG_END());
    } else if (!strcmp(verb, "hang up") && !strcmp(calls[call].shown, "ringing")) {
        nua_cancel(handle, TAG_END());
    } else if (!strcmp(verb, "hang up")) {
        nua_bye(handle, TAG_END());
    } else if (!strcmp(verb, "hold")) {
        nua_invite(handle, SOATAG_HOLD("audio"), TAG_END());
    } else if (!strcmp(verb, "resume")) {
        nua_invite(handle, SOATAG_HOLD(NULL), TAG_END());
    } else if (!strcmp(verb, "transfer")) {
        nua_refer(handle, SIPTAG_REFER_TO_STR(address_of(target)), TAG_END());
    } else if (!strcmp(verb, "connect")) {
        connect_with(handle, calls[atoi(target)].handle);
    } else {
        tell("failed", call, 0);
    }
    return 0;
}

int main(int argc, char **argv) {
    if (argc < 5) return 2;
    user = argv[1];
    domain = argv[2];
    password = argv[5];
    su_init();
    su_root_t *root = su_root_create(NULL);
    su_root_threading(root, 0);
    agent = nua_create(root, on_event, NULL,
                       NUTAG_URL(su_sprintf(home, "sip:%s:5060;transport=udp", argv[3])),
                       NUTAG_PROXY(su_sprintf(home, "sip:%s", argv[4])),
                       NUTAG_M_USERNAME(user), SIPTAG_FROM_STR(address_of(user)),
                       SOATAG_ADDRESS(argv[3]), SOATAG_USER_SDP_STR("m=audio 20000 RTP/AVP 0"),
                       NUTAG_SUPPORTED("replaces"), TPTAG_LOG(1), TAG_END());
    if (!agent) return 1;
    // A command that waited in a buffer would not wake the loop.
    setvbuf(stdin, NULL, _IONBF, 0);
    su_wait_t input = SU_WAIT_INIT;
    su_wait_create(&input, 0, SU_WAIT_IN);
    su_root_register(root, &input, on_command, NULL, 0);
    tell("ready", 0, 0);
    if (password) {
        nua_handle_t *login = nua_handle(agent, NULL, SIPTAG_TO_STR(address_of(user)), TAG_END());
        nua_register(login, TAG_END());
    }
    su_root_run(root);
}
