/* c_node NODE COOKIE: connects to NODE, and answers {Pid, Term} with the bytes of Term until the connection ends. */
#include <ei.h>
#include <stdio.h>

int main(int argc, char **argv) {
    ei_cnode node;
    struct in_addr address = {htonl(INADDR_LOOPBACK)};
    ei_x_buff request, reply;
    erlang_msg message;
    erlang_pid from;
    int socket, got, number;

    ei_init();
    if (argc != 3 || ei_connect_xinit(&node, "localhost", "c_node", "c_node@localhost", &address, argv[2], 4) < 0) return 1;
    if ((socket = ei_connect(&node, argv[1])) < 0) return 1;
    puts(ei_thisnodename(&node));
    fflush(stdout);
    ei_x_new(&request);
    ei_x_new_with_version(&reply);
    for (; (got = ei_xreceive_msg(socket, &message, &request)) != ERL_ERROR; request.index = 0) {
        int at = 0;
        if (got == ERL_TICK || message.msgtype != ERL_REG_SEND) continue;
        if (ei_decode_version(request.buff, &at, &number) || ei_decode_tuple_header(request.buff, &at, &number) ||
            ei_decode_pid(request.buff, &at, &from))
            continue;
        reply.index = 1;
        ei_x_append_buf(&reply, request.buff + at, request.index - at);
        ei_send(socket, &from, reply.buff, reply.index);
    }
    return 0;
}
