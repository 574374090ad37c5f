# Exits with an error while a user's nginx file needs what is about to be deleted, because nginx would not
# start afterwards. debian/rules copies this text into the maintainer scripts, since postrm runs after the
# package's files are gone. The script sets $deleted to one of:
#
#   http-module     ngx_hivemind.so, and the nginx files that `hivemind init` and `hivemind announce` wrote
#   stream-module   ngx_stream_hivemind.so
#   node-files      /etc/hivemind and /var/lib/hivemind, and those nginx files if the files of `init` use the former
#
# The text sets $nginx_conf to the path of nginx.conf, if nginx is installed.
# The files are parsed here because `nginx -T` prints nothing if the configuration has an unrelated error.
if command -v nginx >/dev/null; then
    nginx_conf=$(nginx -V 2>&1 | sed -n 's|.*--conf-path=\(/[^ ]*\).*|\1|p')
    perl - "${deleted:?}" "${nginx_conf:=/usr/local/nginx/conf/nginx.conf}" <<'PERL' || exit 1
use strict;
use warnings;
use File::Glob 'bsd_glob';

my ($deleted, $main_file) = @ARGV;
my $directory = $main_file =~ s{/[^/]*\z}{}r;
my $node_file = "$directory/modules-enabled/80-hivemind.conf";
my $token = qr/\#[^\n]* | [;{}] | "(?:\\.|[^"\\])*" | '(?:\\.|[^'\\])*' | (?:\\.|\$\{|[^\s;{])+/xs;
my (@directives, %is_open);

sub read_text {
    open(my $file, '<', $_[0]) or return '';
    local $/;
    return <$file> // '';
}

sub identify_file { return join ':', (stat $_[0])[0, 1] }

# The files that the maintainer scripts disable themselves.
my $disables_init_files = $deleted eq 'http-module'
    || ($deleted eq 'node-files' && read_text($node_file) =~ m{/etc/hivemind/});
my @managed = (bsd_glob('/usr/share/nginx/modules-available/mod-*-hivemind.conf'),
    $disables_init_files ? ($node_file, "$directory/conf.d/hivemind.conf",
        bsd_glob("$directory/conf.d/hivemind-files-*.conf")) : ());
my %is_managed = map { identify_file($_) => 1 } grep { -f } @managed;

# Collects the directives of a file and of the files that it includes. @blocks names the enclosing blocks.
sub parse_file {
    my ($path, @blocks) = @_;
    return unless -f $path;
    my $id = identify_file($path);
    return if $is_managed{$id} || $is_open{$id};
    local $is_open{$id} = 1;
    my @words;
    for my $word (read_text($path) =~ /$token/g) {
        next if $word =~ /^#/;
        if ($word !~ /^[;{}]\z/) {
            push @words, $word =~ s/^(["'])(.*)\1\z/$2/sr;
            next;
        }
        push @directives, {file => $path, context => $blocks[0] // '', words => [@words]} if @words;
        if ($word eq '{') {
            push @blocks, $words[0] // '';
        } elsif ($word eq '}') {
            pop @blocks;
        } elsif (@words == 2 && $words[0] eq 'include') {
            parse_file($_, @blocks) for bsd_glob($words[1] =~ m{^/} ? $words[1] : "$directory/$words[1]", 0);
        }
        @words = ();
    }
}

parse_file($main_file);

my (%user_variables, %user_upstreams);
for my $directive (@directives) {
    my ($name, @arguments) = @{$directive->{words}};
    next unless @arguments;
    $user_variables{$arguments[-1]} = 1 if $name =~ /^(map|geo|split_clients)\z/;
    $user_variables{$arguments[0]} = 1 if $name eq 'set';
    $user_upstreams{$arguments[0]} = 1 if $name eq 'upstream';
}

# True for the module's directives and variables, and for the names that the files of `init` define.
sub uses_hivemind {
    my ($name, @arguments) = @_;
    my $text = "@arguments";
    return $name =~ /^hivemind(_\w+)?\z/
        || ($text =~ m{://hivemind_sites\b} && !$user_upstreams{hivemind_sites})
        || grep { !$user_variables{"\$$_"} } $text =~ /\$\{?(hivemind_\w+)/g;
}

sub is_broken_by_deletion {
    my ($directive) = @_;
    my @words = @{$directive->{words}};
    my $module = $words[0] eq 'load_module' ? $words[-1] : '';
    if ($deleted eq 'stream-module') {
        return $module =~ /\bngx_stream_hivemind\.so\z/
            || ($directive->{context} eq 'stream' && $words[0] eq 'hivemind');
    }
    if ($deleted eq 'http-module') {
        return $module =~ /\bngx_(stream_)?hivemind\.so\z/ || uses_hivemind(@words);
    }
    return ($disables_init_files && uses_hivemind(@words)) || grep { m{^/(etc|var/lib)/hivemind(/|\z)} } @words;
}

my %is_reported;
for my $directive (grep { is_broken_by_deletion($_) } @directives) {
    next if $is_reported{$directive->{file}}++;
    printf STDERR "cannot %s %s: %s needs it (%s), and nginx would not start again. " .
        "Remove the Hivemind settings from that file, then repeat the command.\n",
        $deleted eq 'node-files' ? 'purge' : 'remove', $ENV{DPKG_MAINTSCRIPT_PACKAGE} // 'the package',
        $directive->{file}, "@{$directive->{words}}";
}
exit(%is_reported ? 1 : 0);
PERL
fi
