project('hivemind', 'c', version: '3.1.0', license: 'Apache-2.0', meson_version: '>=0.61.0',
  # gnu2x is C23 with GNU extensions. Meson knows the name gnu23 only from version 1.4 on.
  default_options: ['c_std=gnu2x', 'warning_level=2', 'buildtype=debugoptimized'])

# The minimum versions, which docs/get-started/install.md lists. Each library has its minimum in its dependency().
compiler = meson.get_compiler('c')
compiler_min = {'gcc': '16', 'clang': '22'}.get(compiler.get_id(), '0')
if compiler.version().version_compare('<' + compiler_min)
  error('Hivemind requires @0@ @1@ or later, but found version @2@.'.format(compiler.get_id(), compiler_min, compiler.version()))
endif
glibc_minor = compiler.get_define('__GLIBC_MINOR__', prefix: '#include <features.h>')
if glibc_minor == '' or glibc_minor.to_int() < 34
  error('Hivemind requires glibc 2.34 or later, but found @0@.'.format(glibc_minor == '' ? 'another C library' : 'version 2.' + glibc_minor))
endif
if not compiler.compiles('#include <linux/version.h>\n_Static_assert(LINUX_VERSION_CODE >= KERNEL_VERSION(5, 14, 0), "");',
    name: 'Linux 5.14')
  error('Hivemind requires Linux 5.14 or later, but the kernel headers of this machine are older.')
endif

add_project_arguments('-Wshadow', '-Wconversion', '-Wformat-security',
  '-Wno-missing-field-initializers', '-D_GNU_SOURCE', '-fno-strict-aliasing',
  '-fPIC', '-fno-semantic-interposition', language: 'c')
# #embed finds a generated file by its path in the build directory, in which the compiler runs.
add_project_arguments('--embed-dir=.', language: 'c')

# Exploit mitigations. CFLAGS follow these flags on the command line, so CFLAGS can override them.
hardening_args = compiler.get_supported_arguments('-fstack-protector-strong', '-fstack-clash-protection',
  host_machine.cpu_family() == 'aarch64' ? '-mbranch-protection=standard' : '-fcf-protection')
# Fortified functions require optimization, and hide calls from the sanitizers. If CFLAGS or the toolchain have chosen
# a level, that level stays.
is_optimized = get_option('optimization') not in ['0', 'plain']
foreach argument : get_option('c_args')
  if argument.startswith('-O')
    is_optimized = argument != '-O0'
  endif
endforeach
has_fortify_level = compiler.compiles('int level = _FORTIFY_SOURCE;', args: '-O2', name: 'predefined _FORTIFY_SOURCE')
if is_optimized and get_option('b_sanitize') == 'none' and not has_fortify_level
  add_project_arguments('-D_FORTIFY_SOURCE=3', language: 'c')
endif
add_project_arguments(hardening_args, language: 'c')
# Full RELRO: all symbols are resolved at startup, and the relocated tables then become read-only.
hardening_link = ['-Wl,-z,relro,-z,now']
add_project_link_arguments(hardening_link, language: 'c')
# Debuggers find the separate debug symbols by the build ID, which only some builds of GCC add by default.
add_project_link_arguments('-Wl,--build-id', language: 'c')
# A static program is position-independent if the toolchain and its static libraries support that.
sodium_program = 'int sodium_init(void); int main(void) { return sodium_init(); }'
has_static_pie = compiler.links(sodium_program, args: ['-fPIC', '-static-pie', '-lsodium', '-pthread'], name: 'a static PIE')
static_link = has_static_pie ? '-static-pie' : '-static'

# Packed relocations (DT_RELR) need one bit per pointer instead of 24 bytes. A libc that defines DT_RELR can load them.
if meson.get_compiler('c').has_header_symbol('elf.h', 'DT_RELR')
  add_project_link_arguments(meson.get_compiler('c').get_supported_link_arguments('-Wl,-z,pack-relative-relocs'), language: 'c')
endif

if get_option('fuzz')
  add_project_arguments('-fsanitize=fuzzer-no-link', language: 'c')
endif

# Bundled modules also include the public headers as <hivemind/...>.
root = include_directories('.', 'core/include')

# Links that give the build results the same paths in every build directory. Each row is `link=target`, relative to the
# build directory. The modules of modules/ are built in build/modules/ and need no row.
layout = [
  'bin/hivemind=modules/program/hivemind',
  'bin/hivemind-lite=core/programs/lite/hivemind-lite',
  'modules/dns.so=modules/dns/dns.so',
  'modules/dns.control.so=dns_processor/dns.control.so',
]
# A program that is not installed finds modules/, docs/ and nginx/ two levels above its own folder, modules/program/.
# `hivemind dev` loads the module in nginx/ into the installed nginx, which cannot load instrumented code.
if get_option('b_sanitize') == 'none'
  layout += ['nginx/ngx_hivemind.so=ngx_hivemind/ngx_hivemind.so', 'nginx/ngx_stream_hivemind.so=ngx_hivemind/ngx_stream_hivemind.so']
endif

# What the adapters and the modules need to build their shared objects.
modules_dir = get_option('prefix') / 'lib/hivemind/modules'
# A module's references bind to its own definitions, even if the program has a symbol of the same name.
module_link = ['-Wl,-Bsymbolic']
# A module uses only parts of the archives that it links. Only the entry points are exported, so that the linker drops unused functions.
module_link += ['-Wl,--version-script=' + meson.current_source_dir() / 'modules/exports.map', '-Wl,--gc-sections']
module_link += meson.get_compiler('c').get_supported_link_arguments('-Wl,--undefined-version')
section_args = ['-ffunction-sections', '-fdata-sections']
control_side_link = module_link + ['-Wl,--as-needed']
threads = dependency('threads')

subdir('ngx_hivemind/nginx')

# The layers, lowest first. Each layer may use only the layers before it in this list.
subdir('core')
subdir('dns_processor')
subdir('ngx_hivemind')
subdir('modules')
subdir('modules/dns')
subdir('modules/program')
subdir('systemd')
subdir('docs')
if get_option('tests') or get_option('fuzz')
  subdir('tests') # the test libraries, and the lists to which tests are added
  subdir('modules/lib/output/tests')
  subdir('modules/sites/tests')
  subdir('modules/commands/events/tests')
  foreach name, folder : module_folders
    if import('fs').exists('modules' / folder / 'tests/meson.build')
      subdir('modules' / folder / 'tests')
    endif
  endforeach
  foreach name : dns_plugins.keys()
    if import('fs').exists('modules/dns' / name / 'tests/meson.build')
      subdir('modules/dns' / name / 'tests')
    endif
  endforeach
  # These folders add the tests of the core, and make the targets of the lists.
  if get_option('fuzz')
    subdir('tests/fuzz')
  else
    if cmocka.found()
      subdir('tests/unit')
    endif
    subdir('tests/system')
    subdir('tests/sim')
    subdir('tests/scenario')
    if get_option('b_sanitize') == 'none'
      subdir('tests/bench')
      alias_target('benches', benches, fleet, scale)
      alias_target('quick_tests', quick_tests)
      alias_target('plain_tests', plain_tests)
    elif cmocka.found()
      subdir('tests/fuzz')
    endif
  endif
endif

# Fails the build if a released message has changed. The script reads only source files, so it also runs in a cross build.
released_messages = custom_target('released_messages', output: 'released_messages.checked', depfile: 'released_messages.d',
  input: 'tests/wire/released_messages.py', command: [find_program('python3'), '@INPUT@', '--stamp', '@OUTPUT@'],
  build_by_default: true)

# `./build.sh` builds the product: everything that is installed, without tests. The demo needs fewer targets.
demo = [hivemind, modules_so, dns_so, dns_control_so]
if nginx_module
  demo += ngx_hivemind
endif
product = [demo, lite, libhivemind, documents, abi, released_messages, nginx_addon]
if get_option('b_sanitize') == 'none'
  product += libhivemind_a
endif
if nginx_module
  product += ngx_stream_hivemind
endif
alias_target('demo', demo)
alias_target('product', product)

meson.add_postconf_script('sh', '-c', '''
  cd "$MESON_BUILD_ROOT" || exit 1
  for row; do
    mkdir -p "${row%/*=*}" && ln -sfn "../${row#*=}" "${row%%=*}" || exit 1
  done
''', 'layout', layout)

