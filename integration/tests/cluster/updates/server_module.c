/* A minimal server module: EXAMPLE.ARGUMENT returns the integer that the module was loaded with.
 * It declares the four API functions that it uses, so it compiles without the server's headers. */

typedef int Lookup(const char *name, void *function);
typedef int Command(void *context, void **arguments, int count);

static int (*reply)(void *context, long long number);
static long long argument;

static int reply_with_argument(void *context, void **arguments, int count) {
    (void)arguments;
    (void)count;
    return reply(context, argument);
}

int RedisModule_OnLoad(void *context, void **arguments, int count) {
    void (*describe)(void *context, const char *name, int version, int api_version);
    int (*parse)(const void *string, long long *number);
    int (*create)(void *context, const char *name, Command *command, const char *flags,
                  int first_key, int last_key, int key_step);
    /* The first field of a context resolves API functions by name. */
    Lookup *lookup = *(Lookup **)context;

    if (lookup("RedisModule_SetModuleAttribs", &describe) ||
        lookup("RedisModule_StringToLongLong", &parse) ||
        lookup("RedisModule_CreateCommand", &create) ||
        lookup("RedisModule_ReplyWithLongLong", &reply) ||
        count != 1 || parse(arguments[0], &argument)) {
        return 1;
    }
    describe(context, "example", 1, 1);
    return create(context, "example.argument", reply_with_argument, "readonly fast", 0, 0, 0);
}
